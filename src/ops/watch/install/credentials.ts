import path from "node:path";
import { type ClusterContext, providerNames } from "../../../core/context.ts";
import type { Machine } from "../../../providers/provider.ts";
import { BeltError } from "../../../util/errors.ts";

/** The variables with which one service is used. */
interface Account {
  readonly what: string;
  readonly credentials: readonly string[];
  /** Those that are no secrets, and may be missing. */
  readonly settings: readonly string[];
}

const aws = {
  credentials: ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"],
  settings: ["AWS_REGION", "AWS_DEFAULT_REGION"].concat(
    ["", "_EC2", "_S3", "_SERVICE_QUOTAS"].map((service) => `AWS_ENDPOINT_URL${service}`),
  ),
};

/** The providers that work from a machine. */
const providers = new Map<string, Account>(
  Object.entries({
    aws: { what: "AWS", ...aws },
    azure: {
      what: "Azure",
      credentials: ["AZURE_TENANT_ID", "AZURE_CLIENT_ID", "AZURE_CLIENT_SECRET"],
      settings: ["AZURE_SUBSCRIPTION_ID", "AZURE_AUTHORITY_HOST", "BELT_AZURE_ENDPOINT"],
    },
    digitalocean: {
      what: "DigitalOcean",
      credentials: ["DIGITALOCEAN_ACCESS_TOKEN"],
      settings: ["BELT_DIGITALOCEAN_ENDPOINT"],
    },
    hetzner: { what: "Hetzner", credentials: ["HCLOUD_TOKEN"], settings: ["HCLOUD_ENDPOINT"] },
    ssh: { what: "existing hosts", credentials: [], settings: [] },
  }),
);

type Described = Pick<ClusterContext, "deps" | "given" | "spec">;

/** The services that a watcher uses. Of a third-party provider's variables nothing is known. */
function accountsOf({ spec }: Described): readonly Account[] {
  const { everyMs, to = "", recipients = [] } = spec.backup ?? {};
  const ofBackups = [
    ...(to.startsWith("s3://") ? [{ what: "the bucket of the backups", ...aws }] : []),
    ...(recipients.length === 0 ? [{ what: "the backups", credentials: ["BELT_PASSPHRASE"], settings: [] }] : []),
  ];
  return [
    ...providerNames(spec).flatMap((name) => providers.get(name) ?? []),
    ...(everyMs === undefined ? [] : ofBackups),
  ];
}

/** The variables of the cluster file that are never stored: passwords of registries, the webhook. */
function hiddenOf({ given }: Described): readonly string[] {
  return given.hidden.filter((name) => /^[A-Za-z_]\w*$/.test(name));
}

/** The names of the variables that a watcher on another host needs. */
export function neededVariables(context: Described): readonly string[] {
  const isSet = (name: string): boolean => Boolean(context.deps.env[name]);
  const ofAccounts = accountsOf(context).flatMap((one) => [...one.credentials, ...one.settings.filter(isSet)]);
  return [...new Set([...ofAccounts, ...hiddenOf(context)])];
}

/** What an installed watcher gets. */
export interface Handover {
  /** The secrets, in words for the user. */
  readonly credentials: readonly string[];
  readonly notes: readonly string[];
  /** Its environment, with the secrets in it. */
  readonly variables: Readonly<Record<string, string>>;
}

/** Gathers what a watcher needs on a machine. @throws BeltError `usage.invalid` if it could not work there. */
export async function handoverOf(context: ClusterContext, machines: readonly Machine[]): Promise<Handover> {
  const { spec, deps, vault } = context;
  const { env } = deps;
  refuseUnfit(context, machines);
  const accounts = accountsOf(context);
  for (const account of accounts) requireCredentials(account, env);
  const hidden = hiddenOf(context);
  const variables = Object.fromEntries(
    neededVariables(context).flatMap((name) => (env[name] ? [[name, env[name]] as const] : [])),
  );
  // The region may have come from this host's AWS configuration.
  const region = machines.find(({ provider }) => provider === "aws")?.region;
  if (region && !env["AWS_DEFAULT_REGION"]) variables["AWS_DEFAULT_REGION"] = region;
  const { webhook, command } = spec.watch?.notify ?? {};
  const { everyMs, to = "" } = spec.backup ?? {};
  return {
    variables,
    credentials: [
      "the cluster's SSH key, which is root on every machine",
      "the key of the cluster's certificate authority",
      ...when(
        spec.swarm.autolock || (await vault.read(path.join(context.folder.keys, "unlock-key"))),
        "the swarm's unlock key, so autolock does not protect the swarm from anyone who gets that machine's disk",
      ),
      ...accounts.flatMap(({ what, credentials }) =>
        when(credentials.length > 0, `${credentials.join(", ")}, for ${what}`),
      ),
      ...hidden.flatMap((name) => when(env[name], `${name}, for the cluster file`)),
      "the cluster file and the files that it names, with any password or webhook in them",
    ],
    notes: [
      ...when(
        await vault.isLocked(),
        "The cluster's keys are encrypted on this host, but will be unencrypted on the watcher's machine, so that it can start without a passphrase.",
      ),
      ...hidden.flatMap((name) => when(!env[name], `${name} is not set here, so the watcher will lack it too.`)),
      ...when(
        !webhook && command === undefined,
        "watch.notify has no webhook or command, so alerts only go to the watcher's systemd journal.",
      ),
      ...when(command, "watch.notify.command will run as root on the watcher's machine."),
      ...when(
        everyMs !== undefined && path.isAbsolute(to),
        `Backups go to ${to} on the watcher's machine, and are lost with that machine unless the path is mounted from other storage.`,
      ),
    ],
  };
}

function when(condition: unknown, text: string): readonly string[] {
  return condition ? [text] : [];
}

function refuseUnfit({ spec }: Described, machines: readonly Machine[]): void {
  const elsewhere = "Run the watcher on this host instead: belt watch unit";
  const refuse = (message: string, hint: string): never => {
    throw new BeltError("usage.invalid", message, { hint });
  };
  for (const name of providerNames(spec))
    if (!providers.has(name) || spec.providerPaths?.[name] !== undefined)
      refuse(`the provider ${name} works only on this host, not from a machine of the cluster`, elsewhere);
  const linked = machines.find(({ given }) => given && !given.taken);
  if (linked) refuse(`${linked.name} accepts only your personal SSH key, which is not copied to a watcher`, elsewhere);
  const { everyMs, to = "" } = spec.backup ?? {};
  if (everyMs !== undefined && !to.startsWith("s3://") && !path.isAbsolute(to))
    refuse(
      `backup.to is a relative path on this host, which a watcher on another machine cannot write backups to: ${to}`,
      "Name a bucket, such as s3://backups/shop, or an absolute path on the watcher's machine. Then run: belt up",
    );
}

function requireCredentials({ what, credentials }: Account, env: Described["deps"]["env"]): void {
  const missing = credentials.filter((name) => !env[name]?.trim());
  const ofThisHost =
    credentials === aws.credentials ? ["AWS_PROFILE", "AWS_SESSION_TOKEN"].find((name) => env[name]) : undefined;
  if (ofThisHost !== undefined)
    throw new BeltError(
      "usage.invalid",
      `${ofThisHost} is set, but a watcher needs its own non-expiring access keys for ${what}`,
      {
        hint: `Unset ${ofThisHost}, and set ${credentials.join(" and ")} for this command.`,
      },
    );
  if (missing.length > 0)
    throw new BeltError("usage.invalid", `a watcher on a machine needs ${missing.join(", ")} for ${what}`, {
      hint: "Set the missing variables in the environment of this command. Logins and profiles of this host are not copied.",
    });
}
