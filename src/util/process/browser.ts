import { setTimeout as delay } from "node:timers/promises";
import { type AttachedProgram, runDetached } from "./child-processes.ts";

/** A program that still runs after so many milliseconds is the browser itself. */
const startMs = 2000;

/** Has the user's browser open an address. Resolves with `false` if there is no desktop, or its program fails at once. */
export async function openInBrowser(
  url: string,
  { platform, ...own }: Omit<AttachedProgram, "argv"> & { readonly platform: string },
): Promise<boolean> {
  const program = opener(platform, own.env);
  if (program === undefined) return false;
  const ended = runDetached({ ...own, argv: [program, url] }).catch(() => 1);
  return (await Promise.race([ended, delay(startMs, 0, { ref: false })])) === 0;
}

/** Without a desktop, xdg-open would start a text browser. */
function opener(platform: string, env: AttachedProgram["env"]): string | undefined {
  if (env["BROWSER"]) return env["BROWSER"];
  if (platform === "darwin") return "open";
  if (env["WSL_DISTRO_NAME"]) return "wslview";
  return env["DISPLAY"] || env["WAYLAND_DISPLAY"] ? "xdg-open" : undefined;
}
