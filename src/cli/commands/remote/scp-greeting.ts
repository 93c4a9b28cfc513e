import path from "node:path";
import type { CliContext } from "../../context.ts";

/**
 * Runs ssh for scp, and drops what a login shell prints first, which scp would take for its protocol. Text has no NUL: SFTP begins with
 * one, and before the older protocol one is printed.
 *
 * scp's input and output are one socket. ssh makes its input non-blocking, which would fail the filter's writes, so it reads from a
 * pipe. What feeds that pipe ends with the output, or scp would never see the socket close.
 */
export const filterScript = `#!/usr/bin/env bash
[ $# -gt 0 ] || exit 0
first='\\0'
if [ "\${!#}" != sftp ]; then
  first=
  set -- "\${@:1:$#-1}" "printf '\\000'; \${!#}"
fi
exec 3< <(exec cat)
feeder=$!
exec ssh "$@" > >(read -r -d '' && printf "$first" && cat; kill "$feeder" 2>/dev/null) <&3 3<&-
`;

/** The options that make scp use that script; none where it cannot run, for lack of bash or on a file system that forbids it. */
export async function pastGreetings({ io, signal }: CliContext, folder: string): Promise<readonly string[]> {
  const file = path.join(folder, "scp-ssh");
  await io.host.writeFile(file, filterScript, 0o700);
  const ignored = { onStdout: () => {}, onStderr: () => {} };
  const code = await io.host.runStreaming([file], io.env, ignored, signal).catch(() => signal.throwIfAborted());
  return code === 0 ? ["-S", file] : [];
}
