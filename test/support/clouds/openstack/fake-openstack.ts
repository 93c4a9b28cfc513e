import type { Call, Reply } from "../call.ts";
import { Faults } from "../faults.ts";
import { Ledger } from "../ledger.ts";
import { routeFinder } from "../route-finder.ts";
import { type CloudGround, startCloudServer } from "../server.ts";
import { cinder } from "./cinder.ts";
import { glance } from "./glance.ts";
import { ownItems } from "./items.ts";
import { account, catalogAt, checkToken, keystone } from "./keystone.ts";
import { microversion } from "./microversions.ts";
import { neutron } from "./neutron.ts";
import { newProject, type ProjectOptions } from "./new-project.ts";
import { nova } from "./nova.ts";
import { errorPage, Refusal } from "./refusals.ts";
import { idFrom, type Operations, type Project } from "./state.ts";

/** How a fake differs from a new project with the usual limits. */
export type OpenStackFakeOptions = ProjectOptions & Pick<CloudGround, "tls">;

/** A project that is as it was before. */
export const nothingLeft = {
  servers: [],
  server_groups: [],
  volumes: [],
  networks: [],
  subnets: [],
  routers: [],
  ports: [],
  floatingips: [],
  security_groups: [],
} as const;

/** What is in a project, by its names; what has none, by its description or its id. */
export type Left = Readonly<Record<keyof typeof nothingLeft, readonly string[]>>;

/** An OpenStack of a test's own, on loopback. */
export interface FakeOpenStack extends AsyncDisposable {
  /** The server: `http://127.0.0.1:40123`. Each service is below it, and so are its operations: `POST /compute/v2.1/servers`. */
  readonly url: string;
  /** The variables for a login with a password. `account` has what other logins need. */
  readonly env: Readonly<Record<string, string>>;
  readonly ledger: Ledger;
  readonly faults: Faults;
  readonly project: Project;
  readonly waiting: () => number;
  /** Puts a region at the head of the catalog. Its services answer 404 to everything. */
  addRegion(name: string): void;
  /** Everything that somebody made in the project. */
  left(): Left;
  /** Resolves when nothing is being done to machines behind servers. */
  settled(): Promise<void>;
}

const operations: Operations = { ...keystone, ...nova, ...glance, ...neutron, ...cinder };

/** Starts an OpenStack that keeps its state, takes its time and refuses what a real one refuses. */
export async function startOpenStack({ tls, ...options }: OpenStackFakeOptions): Promise<FakeOpenStack> {
  const project = newProject(options);
  const [faults, ledger] = [new Faults(), new Ledger()];
  const brain = {
    route: routeFinder(Object.keys(operations)),
    answer: (call: Call) => answer(project, call),
    finish: ({ number }: Call, reply: Reply): Reply => ({
      ...reply,
      headers: { "x-openstack-request-id": `req-${idFrom(`call ${number}`)}`, ...reply.headers },
    }),
  };
  const server = await startCloudServer(brain, { clock: options.clock, faults, ledger, ...(tls ? { tls } : {}) });
  const { url } = server;
  project.url = url;
  project.catalog = catalogAt(url, account.region);
  const settled = async (): Promise<void> => {
    while (project.underWay.size > 0) await Promise.all(project.underWay);
  };
  return {
    url,
    env: {
      OS_AUTH_URL: `${url}/identity/v3`,
      OS_REGION_NAME: account.region,
      OS_USERNAME: account.user.name,
      OS_PASSWORD: account.user.password,
      OS_PROJECT_NAME: account.project.name,
      OS_USER_DOMAIN_NAME: account.domain.name,
      OS_PROJECT_DOMAIN_NAME: account.domain.name,
    },
    ledger,
    faults,
    project,
    waiting: server.waiting,
    settled,
    addRegion: (name) => {
      for (const { type, endpoints } of catalogAt(`${url}/regions/${name}`, name))
        project.catalog.find((service) => service.type === type)?.endpoints.unshift(...endpoints);
    },
    left: () => leftIn(project),
    [Symbol.asyncDispose]: async () => {
      await server[Symbol.asyncDispose]();
      await settled();
      await project.hosts?.[Symbol.asyncDispose]();
    },
  };
}

function answer(project: Project, call: Call): Reply {
  project.agenda.catchUp();
  try {
    const operation = operations[call.operation];
    if (!operation) throw errorPage(404, "There is nothing here.");
    const [, service] = call.path.split("/");
    if (service !== "identity") checkToken(project, call);
    if (service === "compute" || service === "volume") microversion(project, call, service);
    return operation(project, call);
  } catch (error) {
    if (error instanceof Refusal) return error.reply;
    throw error;
  }
}

function leftIn(project: Project): Left {
  project.agenda.catchUp();
  const namesOf = (things: Iterable<{ id: string; name?: string | null; description?: string | null }>) =>
    [...things].map(({ id, name, description }) => name || description || id).sort();
  return {
    servers: namesOf([...project.servers.values()].filter(({ projectId }) => projectId === project.id)),
    server_groups: namesOf(project.serverGroups.values()),
    volumes: namesOf(project.volumes.values()),
    networks: namesOf(ownItems(project, "network")),
    subnets: namesOf(ownItems(project, "subnet")),
    routers: namesOf(ownItems(project, "router")),
    // A router's own ports go with it.
    ports: namesOf(ownItems(project, "port").filter(({ device_owner }) => !device_owner.startsWith("network:"))),
    floatingips: namesOf(ownItems(project, "floatingip")),
    security_groups: namesOf(ownItems(project, "security_group").filter(({ name }) => name !== "default")),
  };
}
