import type { ClusterEngine } from "../../../state/journal/state.ts";
import { BeltError } from "../../../util/errors.ts";
import { pickNearest, withClient } from "../../plan/engine-choice.ts";
import { type PackageVersion, readMadison } from "../../plan/engine-versions.ts";
import { newestMajor } from "../../plan/known-bad.ts";
import { field, type ScriptResult } from "../steps/script.ts";
import type { StepContext } from "../steps/step.ts";
import { type AptHost, aptFunctions, dockerSourceFile, installFailed, runApt } from "./apt.ts";
import type { EngineOffer } from "./distro-package.ts";
import { systemOf } from "./systems.ts";

/** The key that Docker signs its apt repositories with: https://docs.docker.com/engine/install/debian/. */
const dockerKeyFingerprint = "9DC858229FC7DD38854AE2D88D81803C0EBFCD88";

/**
 * Sets up Docker's repository, and finds the engine there that is nearest to the cluster's and matches `engine.version`.
 *
 * @throws BeltError `engine.install` as {@link addDockerRepository}, and if there is no such version.
 */
export async function findDockerEngine(
  context: StepContext,
  cluster: ClusterEngine | undefined,
  signal: AbortSignal,
): Promise<EngineOffer> {
  const found = await addDockerRepository(context, signal);
  const engines = found.filter((candidate) => candidate.package === "docker-ce");
  const engine = pickNearest(engines, cluster, context.engineSpec.version);
  if (engine === undefined) throw notThere(context, engines);
  return { engine, packages: [...withClient(engine, found, "docker-ce-cli"), "containerd.io"] };
}

/**
 * Sets up Docker's own apt repository, after checking the fingerprint of its key, and lists its engines and clients.
 *
 * @throws BeltError `engine.install` if the key is wrong, or the repository cannot be read.
 */
export async function addDockerRepository(
  context: StepContext,
  signal: AbortSignal,
): Promise<readonly PackageVersion[]> {
  const { machine, facts } = context;
  const url = systemOf(machine.name, facts).dockerRepositoryUrl;
  const args = [url, facts.codename, facts.architecture, dockerKeyFingerprint];
  const result = await runApt(context, { title: "set up Docker's repository", text: repositoryScript, args }, signal);
  if (result.code === 3) throw wrongKey(machine.name, result);
  if (result.code !== 0) throw unreadable(machine.name, result);
  return readMadison(result.output).filter(({ source }) => source.includes(url.replace("https:", ""))); // the host's own source may use http
}

/**
 * Lists the engines and clients in Docker's repository, and leaves the machine's apt as it is.
 *
 * @throws BeltError `engine.install` if the repository cannot be read.
 */
export async function listDockerRepository(
  host: AptHost,
  url: string,
  signal: AbortSignal,
): Promise<readonly PackageVersion[]> {
  const result = await runApt(
    host,
    { title: "look into Docker's repository", readOnly: true, text: listScript, args: [url] },
    signal,
  );
  if (result.code !== 0) throw unreadable(host.connection.name, result);
  return readMadison(result.output);
}

/** These lists need no key: nothing is installed from them, and they are gone afterwards. */
const listScript = `${aptFunctions}
work=$(mktemp -d /run/beltkit-lists.XXXXXX) && chmod 755 "$work" && mkdir -p "$work/lists/partial" || exit 1
leave() { rm -rf "$work" "$log"; exit "$1"; }
echo "deb [trusted=yes] $1 $(. /etc/os-release && echo "$VERSION_CODENAME") stable" >"$work/docker.list"
set -- -o Dir::Etc::SourceList="$work/docker.list" -o Dir::Etc::SourceParts=- -o Dir::State::Lists="$work/lists" \\
  -o Dir::Cache="$work"
refresh "$@"
apt-cache "$@" madison docker-ce docker-ce-cli 2>/dev/null | grep Packages || { tail -n 60 "$log"; leave 1; }
leave 0`;

function unreadable(name: string, result: ScriptResult): BeltError {
  return installFailed(name, "cannot read Docker's repository", result, hintFor(result));
}

/** How curl and apt say that they did not get through to Docker's repository. */
const unreached = /^curl: |^[WE]: Failed to fetch \S*download\.docker\.com.*(connect|resolv|timed out|handshake)/im;

function hintFor({ output, fields }: ScriptResult): string | undefined {
  if (unreached.test(output))
    return `Give the host access to download.docker.com, then run the same command again. Or set "engine.install: distro" to use the distribution's package, even if that version has known bugs.`;
  const files = fields.get("source");
  return (
    files &&
    `The host has its own source for Docker's repository: correct or remove that entry in ${files.join(" and ")}, then run the same command again.`
  );
}

/**
 * Exits with 3 if the key is wrong, and reports its fingerprint. Nothing is installed or trusted then. If apt fails with the host's
 * own source for the repository, that one's file is reported.
 */
const repositoryScript = `${aptFunctions}
url=$1 codename=$2 architecture=$3 fingerprint=$4
missing= known=
command -v curl >/dev/null 2>&1 || missing="$missing curl"
command -v gpg >/dev/null 2>&1 || missing="$missing gpg"
[ -e /etc/ssl/certs/ca-certificates.crt ] || missing="$missing ca-certificates"
if [ -n "$missing" ]; then
  repair
  refresh
  install_packages $missing || { tail -n 60 "$log"; rm -f "$log"; exit 1; }
fi
work=$(mktemp -d /run/beltkit-key.XXXXXX) || exit 1
leave() { rm -rf "$work" "$log"; exit "$1"; }
curl -fsSL --proto '=https' --retry 3 --connect-timeout 15 --max-time 120 -o "$work/key" "$url/gpg" || leave 1
found=$(gpg --homedir "$work" --batch --show-keys --with-colons "$work/key" 2>>"$log" |
  awk -F: '$1 == "pub" { key = 1 } $1 == "fpr" && key { printf "%s%s", sep, $10; sep = " "; key = 0 }')
say fingerprint "$found"
[ "$found" = "$fingerprint" ] || leave 3
mkdir -p -m 755 /etc/apt/keyrings
install -m 644 "$work/key" /etc/apt/keyrings/docker.asc
printf 'Types: deb\\nURIs: %s\\nSuites: %s\\nComponents: stable\\nArchitectures: %s\\nSigned-By: /etc/apt/keyrings/docker.asc\\n' \\
  "$url" "$codename" "$architecture" >"$work/source"
[ ! -e ${dockerSourceFile} ] || known=yes
install -m 644 "$work/source" ${dockerSourceFile}
refresh
if [ -z "$(apt-cache madison docker-ce 2>/dev/null)" ]; then
  [ -e ${dockerSourceFile} ] ||
    grep -ls '^[^#]*download.docker.com' /etc/apt/sources.list /etc/apt/sources.list.d/*.list /etc/apt/sources.list.d/*.sources |
    while read -r file; do say source "$file"; done
  [ -n "$known" ] || rm -f ${dockerSourceFile}
  tail -n 60 "$log"
  leave 1
fi
apt-cache madison docker-ce docker-ce-cli 2>/dev/null
leave 0`;

function wrongKey(name: string, result: ScriptResult): BeltError {
  const found = field(result.fields, "fingerprint") || "no key at all";
  return new BeltError(
    "engine.install",
    `${name}: Docker's repository has the wrong signing key: ${found}, expected ${dockerKeyFingerprint}`,
    {
      hint: "nothing was installed; check whether a proxy or firewall intercepts that machine's connections to download.docker.com",
    },
  );
}

function notThere(context: StepContext, engines: readonly PackageVersion[]): BeltError {
  const { machine, facts, engineSpec } = context;
  const available = [...new Set(engines.map((engine) => engine.upstream))].slice(0, 12).join(", ");
  const wanted =
    engineSpec.version === undefined ? ` up to ${newestMajor} without a known fault` : ` ${engineSpec.version}`;
  return new BeltError(
    "engine.install",
    `${machine.name}: Docker's repository has no engine${wanted} for ${facts.system} ${facts.codename}`,
    { hint: available === "" ? 'use "engine.install: distro"' : `set engine.version to one of ${available}` },
  );
}
