import { isDeepStrictEqual } from "node:util";
import type { Connection } from "../../../ssh/connection.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import type { RuntimeChange } from "../../plan/engine-upgrade.ts";
import { upstreamOf } from "../../plan/engine-versions.ts";
import { runtimeIn, runtimePackages } from "../packages/runtime.ts";
import { contentFunction, writeLines } from "../steps/file-scripts.ts";
import {
  appliedFile,
  authorityFile,
  certificateFile,
  daemonJsonFile,
  folder,
  installingFile,
  issuedFile,
  keptFolder,
  keyFile,
  ownedFile,
  proxyFile,
  serviceDropInFile,
  socketDropInFile,
  tlsGuardFile,
} from "../steps/paths.ts";
import { decodedField, type Fields, field, mustRunScript } from "../steps/script.ts";
import { changing, inspectingFirst, type Step, type StepContext } from "../steps/step.ts";
import { configureBy } from "./configure-engine.ts";
import { type DaemonKeys, jsonText, keysToRestore, parseKeys, type SavedKeys } from "./daemon-json.ts";
import { lastLog } from "./engine-log.ts";
import { requireSameStorage, storageChanges } from "./engine-storage.ts";
import { engineFunctions, removeFolderOf } from "./engine-unit.ts";
import { removeStrayLinks } from "./stray-links.ts";

/** The files that configuring an engine changes. */
const files = [
  ...[daemonJsonFile, ownedFile, tlsGuardFile, socketDropInFile, serviceDropInFile, proxyFile],
  ...[authorityFile, certificateFile, keyFile, issuedFile],
].join(" ");

/** Their copies from before a rollout, and from before its undo. */
const savedFiles = `${keptFolder}/files`;
const presentFiles = `${keptFolder}/present`;

const copyFunction = `
copy_to() { # folder
  rm -rf "$1" && mkdir -m 700 "$1" || return
  for file in ${files}; do
    [ -e "$file" ] || continue
    mkdir -p "$(dirname "$1$file")" && cp -pL "$file" "$1$file" || return # with --parents, Debian 12's cp fails
  done
}`;

/** A rollout, by the time at which it was started, and the label with the digest of the node's settings before it. */
export interface BeforeRollout {
  readonly rollout: string;
  readonly label: string;
  /** Whether the rollout may change containerd and runc. Otherwise undoing it must not take back their updates. */
  readonly withRuntime: boolean;
}

/** Keeps the packages and settings of an engine on its machine, unless that was done in the same rollout already. */
export async function keepEngine(
  connection: Connection,
  { rollout, label, withRuntime }: BeforeRollout,
  signal: AbortSignal,
): Promise<void> {
  await mustRunScript(
    connection,
    {
      title: "save the engine's current version and settings",
      text: withRuntime ? keepRuntimeScript : keepScript,
      args: [rollout, label],
    },
    signal,
  );
}

const listPackages = `
listed() { dpkg-query -W -f '\${db:Status-Status} \${Package}=\${Version}\\n' "$@" 2>/dev/null | sed -n 's/^installed //p'; }
installed() { listed docker.io docker-cli docker-ce docker-ce-cli; }`;

/** The folder appears at once, so it is never half of what there was. */
const keepScript = `${listPackages}${copyFunction}
[ "$(cat ${keptFolder}/rollout 2>/dev/null)" != "$1" ] || return 0
rm -rf ${keptFolder} ${keptFolder}.new
mkdir -p ${folder} && mkdir -m 700 ${keptFolder}.new && copy_to ${keptFolder}.new/files || exit 1
installed >${keptFolder}.new/packages
printf %s "$2" >${keptFolder}.new/label
printf %s "$1" >${keptFolder}.new/rollout
sync ${keptFolder}.new/* 2>/dev/null
mv ${keptFolder}.new ${keptFolder}`;

const runtimeFile = `${keptFolder}/runtime`;

const keepRuntimeScript = `(${keepScript}) || exit 1
${listPackages}
[ ! -e ${runtimeFile} ] || return 0
listed ${runtimePackages} >${runtimeFile}.new && sync ${runtimeFile}.new && mv ${runtimeFile}.new ${runtimeFile}`;

/** How an engine differs from what it was before a rollout. */
export interface KeptEngine {
  /** The versions of Docker Engine, as Docker counts them. */
  readonly from: string;
  readonly to: string;
  /** What apt is to install, each `name=version`. */
  readonly packages: readonly string[];
  /** The packages of containerd and runc that go back, and those that cannot, because apt no longer has their former version. */
  readonly runtime: readonly RuntimeChange[];
  readonly staying: readonly string[];
  readonly hasOtherSettings: boolean;
  readonly keys: SavedKeys;
  /** Whether it does not run. */
  readonly isDown: boolean;
  readonly label: string;
}

/**
 * Compares an engine with what it was before a rollout; `undefined` if that did not change it.
 *
 * @throws BeltError `engine.install` if apt no longer has its former packages.
 */
export async function findKeptEngine(
  connection: Connection,
  rollout: string,
  signal: AbortSignal,
): Promise<KeptEngine | undefined> {
  const script = {
    title: "read the engine's saved version and settings",
    readOnly: true,
    text: findScript,
    args: [rollout],
  };
  const fields = await mustRunScript(connection, script, signal);
  const [was = [], is = [], staying = []] = [fields.get("was"), fields.get("is"), fields.get("staying")];
  const runtime = runtimeIn(fields);
  const differs = runtime.length > 0 || was.some((one) => !is.includes(one));
  const hasOtherSettings = field(fields, "settings") === "other";
  const isDown = field(fields, "down") === "yes";
  const canChange = differs || hasOtherSettings || isDown;
  const lost = fields.get("lost") ?? (canChange ? [] : staying);
  if (lost.length > 0)
    throw new BeltError(
      "engine.install",
      `${connection.name}: cannot roll the engine back: apt no longer has ${lost.join(" ")}`,
      {
        hint: "Recreate the machine, or add an apt source that has these packages.",
      },
    );
  if (!canChange) return undefined;
  const versionIn = ([first = ""]: readonly string[]): string => upstreamOf(first.replace(/^.*=/, ""));
  return {
    from: versionIn(is) || "unfinished",
    to: versionIn(was),
    packages: differs ? [...was, ...runtime.map((one) => `${one.package}=${one.to}`)] : [],
    runtime,
    staying,
    hasOtherSettings,
    keys: keysIn(fields),
    isDown,
    label: field(fields, "label"),
  };
}

function keysIn(fields: Fields): SavedKeys {
  const keysOf = (key: string): DaemonKeys => {
    try {
      return parseKeys(decodedField(fields, key));
    } catch {
      return {}; // no engine has run with it
    }
  };
  return {
    saved: keysOf("saved"),
    present: keysOf("present"),
    ownedThen: keysOf("ownedThen"),
    ownedNow: keysOf("ownedNow"),
  };
}

const findScript = `${listPackages}
${contentFunction}
[ "$(cat ${keptFolder}/rollout 2>/dev/null)" = "$1" ] || return 0
now=$(installed)
[ -e ${installingFile} ] || for one in $now; do say is "$one"; done # an install that was cut off is done again
while read -r one; do
  say was "$one"
  case " $(echo $now) " in
    *" $one "*) ;;
    *) apt-cache show "$one" >/dev/null 2>&1 || say lost "$one" ;;
  esac
done <${keptFolder}/packages
for one in $(cat ${runtimeFile} 2>/dev/null); do
  present=$(listed "\${one%%=*}")
  if [ "$present" = "$one" ]; then continue
  elif apt-cache show "$one" 2>/dev/null | grep -q .; then
    present=\${present#*=}
    say runtime "\${one%%=*} \${present:-none} \${one#*=}"
  else say staying "$one"; fi
done
for file in ${files}; do
  if [ -e "${savedFiles}$file" ] || [ -e "$file" ]; then cmp -s "${savedFiles}$file" "$file" || say settings other; fi
done
content saved ${savedFiles}${daemonJsonFile}
content present ${daemonJsonFile}
content ownedThen ${savedFiles}${ownedFile}
content ownedNow ${ownedFile}
systemctl -q is-active docker.service || say down yes
say label "$(cat ${keptFolder}/label)"`;

/** What {@link restoreEngine} needs. */
export interface Restoring {
  readonly keys: SavedKeys | undefined;
  readonly rollout: string;
  /** Gets the reason if the engine cannot have its previous settings, and runs with its present ones. */
  readonly onRefused: (why: string) => void;
}

/**
 * Brings the settings of an engine back, starts it, and forgets what it was: then it is as before the rollout. Does nothing if an
 * interrupted command did that already. Its node must not have tasks then.
 */
export function restoreEngine({ rollout, keys, onRefused }: Restoring): Step {
  const merged = keys && keysToRestore(keys);
  const daemonJson = !merged || isDeepStrictEqual(merged, keys.saved) ? undefined : jsonText(merged);
  const script = { title: "restore the engine's previous settings", text: restoreScript(daemonJson), args: [rollout] };
  return inspectingFirst({
    phase: "configure",
    title: "Former engine configuration",
    look: async () => ({
      ...changing("as before the rollout", [script.title], async (context, signal) => {
        const loss = keys && (await stateLoss(context, keys, signal));
        const { fields, output } = await configureBy(context, loss ? { ...script, text: forgetLines } : script, signal);
        if (loss) onRefused(loss);
        else if (fields.has("refused"))
          onRefused(`its engine does not start with the previous ones: ${lastLog(output).text}`);
      }),
      restarts: true,
    }),
  });
}

/** Says how a running engine would lose its state to the previous settings, if its storage was changed since. */
async function stateLoss(context: StepContext, keys: SavedKeys, signal: AbortSignal): Promise<string | undefined> {
  const [current, merged] = [keys.present, keysToRestore(keys)];
  if (!context.facts.engineActive) {
    // Not refused: its present storage may be why it is down.
    const changes = storageChanges(current, merged, context.facts);
    const effect = `What the stopped engine stored with its present settings stays on the disk, but may be hidden until they are back in ${daemonJsonFile}`;
    if (changes) context.note(`the undo changes ${changes}. ${effect}`);
    return undefined;
  }
  try {
    await requireSameStorage(context, { current, merged }, signal);
    return undefined;
  } catch (error) {
    if (!isBeltError(error, "engine.unfit")) throw error;
    return error.message;
  }
}

const forgetLines = `rm -f ${keptFolder}/rollout
rm -rf ${keptFolder}`;

const savedDaemonJson = `${savedFiles}${daemonJsonFile}`;
/** The file may hold a secret. */
const formerMode = `"$(stat -Lc %a ${savedDaemonJson} ${daemonJsonFile} 2>/dev/null | head -n 1)"`;

/** The saved files may have been edited under the running engine, which then never started with them. */
const restoreScript = (daemonJson: string | undefined): string => `${engineFunctions}${copyFunction}
start_with() { # folder
  for file in ${files}; do
    if ! [ -e "$1$file" ]; then
      rm -f "$file"
    elif ! cmp -s "$1$file" "$file"; then
      mkdir -p "$(dirname "$file")"
      cp -p "$1$file" "$file.beltkit-new" && settle "$file" || exit 1
    fi
  done
  ${[socketDropInFile, serviceDropInFile].map(removeFolderOf).join("\n")}
  systemctl daemon-reload
  systemctl stop docker.socket docker.service 2>/dev/null
  systemctl reset-failed docker.socket docker.service 2>/dev/null
  ${removeStrayLinks}
  systemctl start docker.socket 2>/dev/null
  systemctl start docker.service 2>/dev/null
}
[ "$(cat ${keptFolder}/rollout 2>/dev/null)" = "$1" ] || return 0
${daemonJson === undefined ? "" : writeLines(savedDaemonJson, daemonJson, formerMode).join("\n")}
# An undo that was cut off has its copy already. On a full disk, it goes on without one.
grep -qs pending ${appliedFile} || rm -rf ${presentFiles}
[ -d ${presentFiles} ] || { copy_to ${presentFiles}.new && mv ${presentFiles}.new ${presentFiles}; }
echo pending >${appliedFile}
if ! start_with ${savedFiles}; then
  why=$(last_words docker)
  if [ -d ${presentFiles} ] && ! diff -rq ${savedFiles} ${presentFiles} >/dev/null && start_with ${presentFiles}; then
    say refused yes
    printf '%s\\n' "$why"
  else
    rm -rf ${presentFiles}
    start_with ${savedFiles} || not_started
  fi
fi
digest >${appliedFile}
${forgetLines}`;
