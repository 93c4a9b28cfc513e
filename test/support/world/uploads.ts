import { appliedFile, authorityFile, certificateFile, issuedFile } from "../../../src/core/hosts/steps/paths.ts";
import type { ExecResult } from "../../../src/ssh/connection.ts";
import type { WorldMachine } from "./state.ts";
import { changeMachine } from "./swarm-copies.ts";

type Files = Readonly<Record<string, string>>;

/** Takes a file that is sent to a machine. */
export function receive(folder: string, name: string, content: unknown): ExecResult {
  const upload = Buffer.from(content instanceof Uint8Array ? content : String(content)).toString("base64");
  changeMachine(folder, name, () => ({ upload }));
  return { code: 0, stdout: "", stderr: "" };
}

/** What the script that reads the certificates says. */
export function certificatesOn({ files = {} }: WorldMachine): Readonly<Record<string, string>> {
  const { [certificateFile]: certificate, [authorityFile]: authority } = files;
  if (certificate === undefined || authority === undefined) return {};
  return { certificate, authority, keyMode: "600:0", whole: files[issuedFile] === undefined ? "no" : "yes" };
}

/** Notes that the engine has read its certificate. */
export function withCertificateRead(files: Files): Files {
  const { [certificateFile]: certificate } = files;
  return certificate === undefined ? files : { ...files, [appliedFile]: certificate };
}

/** Whether the engine has read its certificate, as the script that reads its configuration says it. */
export function appliedOn({ files = {} }: WorldMachine): { readonly applied?: string } {
  const { [certificateFile]: certificate, [appliedFile]: read } = files;
  return certificate === undefined ? {} : { applied: read === certificate ? "yes" : "no" };
}
