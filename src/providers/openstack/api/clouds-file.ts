import path from "node:path";
import { BeltError } from "../../../util/errors.ts";
import { readTextIfThere } from "../../../util/fs/files.ts";
import { decodeText } from "../../../util/text/decode.ts";
import { parsePlainYaml } from "../../../util/text/plain-yaml.ts";
import { didYouMean } from "../../cloud/check.ts";
import type { ProviderContext } from "../../provider.ts";

type Env = ProviderContext["env"];
type Entries = Readonly<Record<string, unknown>>;

/** One cloud of `clouds.yaml`. */
export interface CloudEntry {
  /** For messages: "the cloud ovh in /etc/openstack/clouds.yaml". */
  readonly source: string;
  /** Its keys and those under `auth`, with underscores. */
  readonly values: Readonly<Record<string, string>>;
  /** What the files point to without giving it, which may be why a key is missing. */
  readonly gaps: Readonly<Record<"profile" | "secure", string | undefined>>;
}

interface CloudsFile {
  readonly file: string;
  readonly clouds: Entries;
}

const mostBytes = 2 ** 20;

/**
 * A cloud of `clouds.yaml`, with its secrets from `secure.yaml` and its profile from `clouds-public.yaml`. Without a name, the only
 * cloud, or `undefined` if there is none. The `values` of its region go before all other keys.
 *
 * @param wantedRegion by default the cloud's `region_name`, or else the first of its `regions`.
 * @throws BeltError `provider.requirements`
 */
export async function readCloudEntry(
  env: Env,
  name: string | undefined,
  wantedRegion: string | undefined,
): Promise<CloudEntry | undefined> {
  const main = await findFile(env, "clouds", "clouds", "OS_CLIENT_CONFIG_FILE");
  const names = Object.keys(main?.clouds ?? {});
  if (!main || names.length === 0) {
    if (name === undefined) return undefined;
    const found = main ? `${main.file} has no clouds` : "there is no clouds.yaml";
    throw unusable(
      `cannot find the OpenStack cloud ${name}: ${found}`,
      "Download clouds.yaml from your cloud's dashboard to ~/.config/openstack/, or name it in OS_CLIENT_CONFIG_FILE.",
    );
  }
  const chosen = name ?? (names.length === 1 ? names[0] : undefined);
  const hint = `Set OS_CLOUD, or openstack.cloud in the cluster file, to one of ${names.join(", ")}.`;
  if (chosen === undefined) throw unusable(`${main.file} has several clouds`, hint);
  if (!names.includes(chosen)) throw unusable(`${main.file} has no cloud ${chosen}`, didYouMean(chosen, names, hint));
  const secure = await findFile(env, "secure", "clouds", "OS_CLIENT_SECURE_FILE");
  const own = { ...valuesOf(main.clouds[chosen], env), ...valuesOf(secure?.clouds[chosen], env) };
  const profile = own["profile"] ?? own["cloud"];
  const vendors = profile === undefined ? undefined : await findFile(env, "clouds-public", "public-clouds");
  const vendor = vendors?.clouds[profile ?? ""];
  const common = { ...valuesOf(vendor, env), ...own };
  const regions = [secure?.clouds[chosen], main.clouds[chosen], vendor]
    .map((one) => entriesOf(one)["regions"])
    .find(Array.isArray);
  const region = regions?.map(entriesOf).find((one) => one["name"] === (wantedRegion ?? common["region_name"]));
  const { region_name: _, ...ofRegion } = valuesOf(region?.["values"], env);
  const others = Object.keys(secure?.clouds ?? {});
  return {
    source: `the cloud ${chosen} in ${main.file}`,
    values: { ...common, ...ofRegion },
    gaps: {
      profile:
        profile && !vendor
          ? `its profile ${profile} is in no clouds-public.yaml, and belt has no built-in profiles`
          : undefined,
      secure:
        secure && !others.includes(chosen)
          ? `${secure.file} has no cloud ${chosen}${others.length > 0 ? `, only ${others.join(", ")}` : ""}`
          : undefined,
    },
  };
}

/** The first file of this name, in the places where the `openstack` client looks. */
async function findFile(env: Env, name: string, key: string, variable = ""): Promise<CloudsFile | undefined> {
  const { HOME: home, XDG_CONFIG_HOME: config, [variable]: named } = env;
  const ofUser = [config, home && path.join(home, ".config"), home && path.join(home, "Library/Application Support")];
  const folders = [".", ...ofUser.flatMap((one) => (one ? path.join(one, "openstack") : [])), "/etc/openstack"];
  const usual = folders.flatMap((folder) => ["yaml", "yml", "json"].map((end) => path.join(folder, `${name}.${end}`)));
  for (const file of named ? [named] : usual) {
    const text = await readTextIfThere(file, mostBytes, decodeText);
    if (text === undefined) continue;
    const parsed = parsePlainYaml(text, "failsafe");
    // The parser's own message may quote a password.
    if (parsed.kind === "error")
      throw unusable(
        `${file}:${parsed.line}: this is not valid YAML`,
        "Indent with spaces, and put values with special characters, such as passwords, in single quotes.",
      );
    return { file, clouds: entriesOf(entriesOf(parsed.documents[0])[key]) };
  }
  if (named) throw unusable(`${variable} names ${named}, which does not exist`, `Correct ${variable}, or unset it.`);
  return undefined;
}

function valuesOf(cloud: unknown, { HOME: home = "~" }: Env): Readonly<Record<string, string>> {
  const { auth, regions, ...rest } = entriesOf(cloud);
  const [region] = Array.isArray(regions) ? regions : [];
  const all = { region_name: entriesOf(region)["name"] ?? region, ...rest, ...entriesOf(auth) };
  return Object.fromEntries(
    Object.entries(all).flatMap(([key, value]) => {
      if (typeof value !== "string" || /^(|~|null)$/.test(value)) return [];
      return [[key.replaceAll("-", "_"), /^(cacert|cert|key)$/.test(key) ? value.replace(/^~(?=\/)/, home) : value]];
    }),
  );
}

function entriesOf(value: unknown): Entries {
  return typeof value === "object" && value !== null && !Array.isArray(value) ? { ...value } : {};
}

/** The error for credentials that cannot be used as they are. */
export function unusable(message: string, hint: string): BeltError {
  return new BeltError("provider.requirements", message, { hint });
}
