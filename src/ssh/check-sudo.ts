import { BeltError, isBeltError } from "../util/errors.ts";
import { inspecting } from "../util/read-only.ts";
import type { Connection } from "./connection.ts";

type Host = Pick<Connection, "name" | "user" | "exec">;

/**
 * Runs a command that does nothing, as root, so that a problem with sudo is found now instead of later.
 *
 * @throws BeltError `ssh.sudo` with sudo's message.
 */
export async function checkSudo(connection: Host, signal: AbortSignal): Promise<void> {
  const { name, user } = connection;
  try {
    const result = await inspecting(() =>
      connection.exec(["true"], { signal, sudo: true, deadlineMs: 15_000, mayWaitLonger: true }),
    );
    if (result.code !== 0) throw sudoRefused(connection, result.code, result.stderr);
  } catch (error) {
    if (!isBeltError(error, "ssh.deadline")) throw error;
    throw new BeltError("ssh.sudo", `sudo did not respond to ${user} on ${name}`, {
      hint: SUDO_HINT(user),
      cause: error,
    });
  }
}

function sudoRefused(target: Host, code: number, stderr: string): BeltError {
  const said = stderr.trim().split("\n").at(-1) || `exit code ${code}`;
  if (/must have a tty/.test(said))
    return new BeltError("ssh.sudo", `sudo on ${target.name} works only at a terminal (requiretty)`, {
      hint: `Allow sudo without a terminal (in /etc/sudoers.d: Defaults:${sudoer(target.user)} !requiretty), or set ssh.user to root`,
    });
  const message = /password|authentication is required/.test(said)
    ? `sudo on ${target.name} requires a password for ${target.user}`
    : `${target.user} cannot become root on ${target.name}: ${said}`;
  return new BeltError("ssh.sudo", message, {
    hint: code === 127 ? `Install sudo on ${target.name}, or set ssh.user to root` : SUDO_HINT(target.user),
  });
}

const SUDO_HINT = (user: string): string =>
  `Allow sudo without a password (in /etc/sudoers.d: ${sudoer(user)} ALL=(ALL) NOPASSWD: ALL), or set ssh.user to root`;

/** A user as sudoers(5) wants it written: `CORP\\jane`. */
function sudoer(user: string): string {
  return user.replaceAll("\\", "\\\\");
}
