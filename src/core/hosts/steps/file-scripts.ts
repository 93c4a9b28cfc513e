import { createHash } from "node:crypto";

/** `content KEY FILE` reports a file in base64, if it is there. */
export const contentFunction = `content() { [ ! -r "$2" ] || say "$1" "$(base64 -w0 "$2")"; }`;

/**
 * `stage` writes a file beside the real one, and `settle` replaces that with it at once. The content is a word of a shell function in
 * a script that is sent over stdin, so it appears in no argv.
 */
export const stageFunctions = `
stage() { # path, content in base64, mode: as before, or else 644, unless given
  [ -f "$1" ] || [ ! -e "$1" ] || { echo "$1 is not a regular file"; exit 1; }
  [ -d "\${1%/*}/" ] || mkdir -p "\${1%/*}"
  if [ -e "$1.beltkit-new" ] || [ -L "$1.beltkit-new" ]; then rm -f "$1.beltkit-new"; fi
  printf %s "$2" | (umask 077 && exec base64 -d >"$1.beltkit-new") || exit 1
  if [ -n "\${3-}" ] || [ ! -e "$1" ]; then chmod "\${3:-644}" "$1.beltkit-new"
  else chmod "$(stat -Lc %a "$1" 2>/dev/null || echo 644)" "$1.beltkit-new"; fi
}
settle() { # path: through a link, into its target
  [ -L "$1" ] && target=$(readlink -f "$1") || target=$1
  sync "$1.beltkit-new" 2>/dev/null
  mv -f "$1.beltkit-new" "$target"
}`;

/** The lines that write a file with {@link stageFunctions}. */
export function writeLines(file: string, text: string, mode = ""): readonly string[] {
  return [`stage ${file} ${base64(text) || "''"} ${mode}`.trimEnd(), `settle ${file} || exit 1`];
}

/** A text as a word for `stage`. */
export function base64(text: string): string {
  return Buffer.from(text, "utf8").toString("base64");
}

/** The digest of a text, as sha256sum prints it. */
export function sha256(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}
