import path from "node:path";
import { BeltError } from "../../../util/errors.ts";
import { kindOf } from "../../../util/fs/file-contents.ts";
import { foldersIn, readTextIfThere } from "../../../util/fs/files.ts";
import { decodeText } from "../../../util/text/decode.ts";
import { parseJson } from "../../../util/text/json.ts";
import { parsePlainYaml } from "../../../util/text/plain-yaml.ts";
import { Account } from "./account.ts";
import { mostYamlBytes } from "./limits.ts";

/**
 * The machines of a docker-machine store as one JSON list. The folder is the store, its `machines`, or that of one machine; errors
 * call it by `name`.
 *
 * @throws BeltError `usage.invalid` if it has no `config.json`, or one that is not JSON.
 */
export async function readMachineStore(folder: string, name: string): Promise<string> {
  const has = async (entry: string): Promise<boolean> => (await kindOf(path.join(folder, entry))) !== undefined;
  const parent = (await has("machines")) ? "machines" : "";
  const isOne = parent === "" && (await has("config.json"));
  const machines = isOne ? [""] : await foldersIn(path.join(folder, parent));
  const texts: (string | undefined)[] = [];
  for (const machine of machines) {
    const file = path.join(parent, machine, "config.json");
    const text = await readTextIfThere(path.join(folder, file), mostYamlBytes, decodeText);
    if (text !== undefined && parseJson(text) === undefined) throw notJson(path.join(name, file), text);
    texts.push(text);
  }
  if (texts.every((text) => text === undefined))
    throw new BeltError(
      "usage.invalid",
      `the folder ${name} contains no docker-machine machines (no config.json found)`,
      { reason: "bad-file", hint: "Name a file with hosts, or docker-machine's store: belt init ~/.docker/machine" },
    );
  // A machine whose creation failed has only a folder; it is named as one without an address.
  return `[${texts.map((text, index) => text ?? JSON.stringify({ Name: machines[index], DriverName: "", Driver: {} })).join(",")}]`;
}

function notJson(file: string, text: string): BeltError {
  const read = parsePlainYaml(text);
  const { line, message } = read.kind === "error" ? read : { line: 1, message: "it is empty, or was edited by hand" };
  return new Account(file).syntaxError("JSON", line, message);
}
