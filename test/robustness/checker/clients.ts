import { execFile } from "node:child_process";
import { once } from "node:events";
import { get } from "node:http";
import { connect } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";

/** A service counts as answering once no request has failed for this long. */
export const steadySeconds = 4;

/** The cluster's users: they ask every service each second, and remember each row that the database has acknowledged. */
export function startClients({ machines, now, password, emptyDatabase }) {
  const streaks = new Map<string, { since: number; by: readonly string[] }>();
  const acknowledged = new Map<number, number>();
  let [row, isOver] = [0, false];
  let database: { name: string; address: string } | undefined;

  function record(service: string, by: readonly { name: string }[]): void {
    if (by.length === 0) streaks.delete(service);
    else streaks.set(service, { since: streaks.get(service)?.since ?? now(), by: by.map(({ name }) => name) });
  }

  async function browse(): Promise<void> {
    const all = await machines();
    const [sites, apis] = await Promise.all([answering(all, 80, servesPage), answering(all, 81, servesPage)]);
    const { web = [], ...balancers } = Object.groupBy(sites, ({ name }) => (isBalancer(name) ? name : "web"));
    record("web", web);
    record("api", apis);
    for (const name of ["lb1", "lb2"]) record(name, balancers[name] ?? []);
  }

  const findDatabase = async () => database ?? (await answering(await machines(), 5432, listens))[0];

  async function query(server: typeof database, sql: string): Promise<string | undefined> {
    if (!server) return undefined;
    const env = { PATH: process.env["PATH"], PGHOST: server.address, PGUSER: "postgres", PGPASSWORD: password };
    return await promisify(execFile)("psql", ["-XAtqc", sql], { env, timeout: 5000 }).then(
      ({ stdout }) => stdout,
      () => undefined,
    );
  }

  async function insert(): Promise<void> {
    database = await findDatabase();
    const count = await query(
      database,
      `create table if not exists rows (n int); insert into rows values (${++row}); select count(*) from rows`,
    );
    if (count === "1\n" && acknowledged.size > 0) emptyDatabase.push(now());
    if (count) acknowledged.set(row, now());
    else database = undefined;
    record("db", database ? [database] : []);
  }

  const loops = [browse, insert].map(async (work) => {
    while (!isOver) await Promise.all([work(), delay(1000)]);
  });
  return {
    /** The machines that answer for a service or a balancer. */
    answers(service: string): readonly string[] {
      const streak = streaks.get(service);
      return streak && now() - streak.since >= steadySeconds ? streak.by : [];
    },
    async missingRows(): Promise<readonly number[] | undefined> {
      const expected = [...acknowledged];
      const stored = (await query(await findDatabase(), "select n from rows"))?.split("\n").map(Number);
      return stored && expected.filter(([n]) => !stored.includes(n)).map(([, at]) => at);
    },
    async [Symbol.asyncDispose]() {
      isOver = true;
      await Promise.all(loops);
    },
  };
}

export const isBalancer = (machine: string): boolean => machine.startsWith("lb");

async function answering(machines, port: number, ask: (to: object) => Promise<boolean>) {
  const answers = await Promise.all(
    machines.map(({ address }) => ask({ host: address, port, signal: AbortSignal.timeout(2000) }).catch(() => false)),
  );
  return machines.filter((_, index) => answers[index]);
}

async function servesPage(to: object): Promise<boolean> {
  const request = get({ ...to, agent: false }).on("error", () => {});
  const [response] = await once(request, "response");
  return response.resume().statusCode === 200;
}

async function listens(to: object): Promise<boolean> {
  const socket = connect(to);
  await once(socket, "connect");
  socket.destroy();
  return true;
}
