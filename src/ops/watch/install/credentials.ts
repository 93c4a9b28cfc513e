import path from "node:path";
import { type ClusterContext, providerNames } from "../../../core/context.ts";
import { loadPlugin } from "../../../core/fleet.ts";
import type { Account } from "../../../providers/account.ts";
import { accountWith } from "../../../providers/aws/account.ts";
import { isPrivateWay } from "../../../providers/cloud/endpoint.ts";
import { dnsServices, findDnsService } from "../../../providers/dns/registry.ts";
import type { Machine } from "../../../providers/provider.ts";
import { providers as builtIn } from "../../../providers/registry.ts";
import { BeltError } from "../../../util/errors.ts";
import { storeAccount } from "../../volumes/backup/store.ts";

type Described = Pick<ClusterContext, "deps" | "given" | "spec">;

/** The account of each of the cluster's providers, by its name; `undefined` for one that works only on this host. */
async function providerAccounts({ spec, deps }: Described): Promise<ReadonlyMap<string, Account | undefined>> {
  const each = providerNames(spec).map(async (name) => {
    const { account } = await loadPlugin(name, deps.providers);
    // A program may wrap a built-in provider under its name; the watcher then runs the built-in one.
    return [
      name,
      account ?? (Object.hasOwn(builtIn, name) ? (await loadPlugin(name, builtIn)).account : undefined),
    ] as const;
  });
  return new Map(await Promise.all(each));
}

/** The services that a watcher uses, as far as their plug-ins name their variables. */
async function accountsOf(context: Described): Promise<readonly Account[]> {
  const { spec, deps } = context;
  const { everyMs, to = "", recipients = [], volumes } = spec.backup ?? {};
  const ofBackups = [
    ...(to.startsWith("s3://") ? [{ ...accountWith("S3"), what: "the bucket of the backups" }] : []),
    ...(recipients.length === 0 ? [{ what: "the backups", credentials: ["BELT_PASSPHRASE"], settings: [] }] : []),
  ];
  const ofDns = spec.dns && (await findDnsService(spec.dns.provider, deps.providers))?.account;
  return [
    ...[...(await providerAccounts(context)).values(), ofDns].flatMap((account) => account ?? []),
    ...(everyMs === undefined ? [] : ofBackups),
    ...((volumes?.everyMs ?? volumes?.verifyEveryMs) === undefined ? [] : [storeAccount(context)]),
  ];
}

/** The variables of the cluster file that are never stored: passwords of registries, the webhook. */
function hiddenOf({ given }: Described): readonly string[] {
  return given.hidden.filter((name) => /^[A-Za-z_]\w*$/.test(name));
}

/** The names of the variables that a watcher on another host needs. */
export async function neededVariables(context: Described): Promise<readonly string[]> {
  return variablesOf(context, await accountsOf(context));
}

function variablesOf(context: Described, accounts: readonly Account[]): readonly string[] {
  const isSet = (name: string): boolean => Boolean(context.deps.env[name]);
  const ofAccounts = accounts.flatMap((one) => [...one.credentials, ...one.settings.filter(isSet)]);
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
  const ofProviders = await providerAccounts(context);
  refuseUnfit(context, machines, ofProviders);
  const accounts = (await accountsOf(context)).filter(({ handOver }) => handOver === undefined);
  for (const account of accounts) requireCredentials(account, env);
  const hidden = hiddenOf(context);
  const variables = Object.fromEntries(
    variablesOf(context, accounts).flatMap((name) => (env[name] ? [[name, env[name]] as const] : [])),
  );
  const logins = await Promise.all(
    [...ofProviders].flatMap(([name, account]) => account?.handOver?.(env, spec.providerOptions[name]) ?? []),
  );
  for (const login of logins) Object.assign(variables, login.variables);
  for (const { provider, region } of machines) {
    const name = ofProviders.get(provider)?.region;
    if (name !== undefined && region) variables[name] ??= region;
  }
  const { webhook, command } = spec.watch?.notify ?? {};
  const { everyMs, to = "" } = spec.backup ?? {};
  const server = variables["AWS_ENDPOINT_URL_S3"] ?? variables["AWS_ENDPOINT_URL"];
  const isServerRefused = server !== undefined && !(URL.canParse(server) && isPrivateWay(new URL(server)));
  return {
    variables,
    credentials: [
      "the cluster's SSH key, which is root on every machine",
      "the key of the cluster's certificate authority",
      ...when(
        spec.swarm.autolock || (await vault.read(path.join(context.folder.keys, "unlock-key"))),
        "the swarm's unlock key, so autolock does not protect the swarm from anyone who gets that machine's disk",
      ),
      ...logins.map(({ what }) => what),
      ...new Set(
        accounts.flatMap(({ what, credentials }) =>
          when(credentials.length > 0, `${credentials.join(", ")}, for ${what}`),
        ),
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
        spec.hooks?.beforeDrain ?? spec.hooks?.afterReturn,
        "For the watcher's own work, the commands in hooks will run as root on the watcher's machine.",
      ),
      ...when(
        everyMs !== undefined && to.startsWith("s3://") && isServerRefused,
        `Every backup to ${to} will fail, because its server's address is not an https:// URL. Correct AWS_ENDPOINT_URL_S3, and install again.`,
      ),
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

function refuseUnfit(
  { spec }: Described,
  machines: readonly Machine[],
  accounts: ReadonlyMap<string, Account | undefined>,
): void {
  const elsewhere = "Run the watcher on this host instead: belt watch unit";
  const refuse = (message: string, hint: string): never => {
    throw new BeltError("usage.invalid", message, { reason: "credentials", hint });
  };
  // Only belt itself is copied to the machine, without the code of third-party plug-ins.
  for (const [name, account] of accounts)
    if (!account || !Object.hasOwn(builtIn, name) || spec.providerPaths?.[name] !== undefined)
      refuse(`the provider ${name} works only on this host, not from a machine of the cluster`, elsewhere);
  if (spec.dns && !Object.hasOwn(dnsServices, spec.dns.provider))
    refuse(
      `the DNS service ${spec.dns.provider} works only on this host, not from a machine of the cluster`,
      elsewhere,
    );
  const linked = machines.find(({ given }) => given && !given.taken);
  if (linked) refuse(`${linked.name} accepts only your personal SSH key, which is not copied to a watcher`, elsewhere);
  const { everyMs, to = "", volumes } = spec.backup ?? {};
  // Commands on this host would look for them in another folder of the same name.
  if (volumes && (volumes.everyMs ?? volumes.verifyEveryMs) !== undefined && !/^(?:s3|sftp):/.test(volumes.to))
    refuse(
      `volumes are backed up to a folder of this host, which a watcher on another machine cannot write to: ${volumes.to}`,
      "Name a bucket or an SFTP server in backup.volumes.to. Then run: belt up",
    );
  if (everyMs !== undefined && !to.startsWith("s3://") && !path.isAbsolute(to))
    refuse(
      `backup.to is a relative path on this host, which a watcher on another machine cannot write backups to: ${to}`,
      "Name a bucket, such as s3://backups/shop, or an absolute path on the watcher's machine. Then run: belt up",
    );
}

function requireCredentials({ what, credentials, personal = [] }: Account, env: Described["deps"]["env"]): void {
  const missing = credentials.filter((name) => !env[name]?.trim());
  const ofThisHost = personal.find((name) => env[name]);
  if (ofThisHost !== undefined)
    throw new BeltError(
      "usage.invalid",
      `${ofThisHost} is set, but a watcher needs its own non-expiring access keys for ${what}`,
      { reason: "credentials", hint: `Unset ${ofThisHost}, and set ${credentials.join(" and ")} for this command.` },
    );
  if (missing.length > 0)
    throw new BeltError("usage.invalid", `a watcher on a machine needs ${missing.join(", ")} for ${what}`, {
      reason: "credentials",
      hint: "Set the missing variables in the environment of this command. Logins and profiles of this host are not copied.",
    });
}
