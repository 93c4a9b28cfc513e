/**
 * Runs the command of a label so that a failure inside it is not lost. An image's `sh` may lack `pipefail`, and its files may be read-only,
 * so the command is rewritten: its parts report their exit codes through spare file descriptors.
 */
import { quoteArgument } from "../../../util/process/shell.ts";

/** Starts the lines on standard error that are worth showing even if the command succeeds. */
export const shellWarning = "belt: ";

/**
 * The arguments that run a dump or load command in a container. It fails if a part of a pipeline does, or a program that carries the data,
 * wherever that stands, unless the command handles the failure, as with `||` or `if`. Other failures before a `;` only print a warning:
 * `rm old; …` and `dropdb shop; …` are meant to go on.
 */
export function strictCommand(command: string): readonly string[] {
  return [
    "sh",
    "-c",
    `trap ${quoteArgument(`[ $? != 0 ] || (${scriptCheck(command)}) || :`)} EXIT; ${strictScript(command)}`,
  ];
}

/**
 * Warns of each shell script that a command names and that may hide a failure. To force `pipefail` on it would fail scripts that work.
 * It uses only the shell's own commands.
 */
function scriptCheck(command: string): string {
  const words = command.match(/(?:[\w./-]|\$\w+|\$\{\w+})+/g)?.filter((word) => !word.startsWith("-")) ?? [];
  return `set +eux; previous=
for word in ${words.map((word) => `"${word}"`).join(" ")}; do
  runner=\${previous##*/} previous=$word
  [ "$runner" != cd ] || cd "$word" >/dev/null 2>&1
  file=$(command -v -- "$word") || file=$word
  [ -f "$file" ] && [ -r "$file" ] || continue
  case $runner:$file in (sh:*|ash:*|[bd]ash:*|*.sh) ;; (*) runner=none; [ -x "$file" ] || continue ;; esac
  read -r line <"$file"
  case "$line " in ('#!'*'sh '*) ;; ('#!'*|?ELF*) continue ;; (*) [ "$runner" != none ] || continue ;; esac
  pipes= pipefail= carries= goes_on= errexit=
  while read -r line || [ -n "$line" ]; do
    case $line in ('#!'*' -e'*|'set -'e*|'set -'[a-zA-Z]e*|'set -'[a-zA-Z][a-zA-Z]e*|'set '*' -e'*|*'o errexit'*) errexit=1 ;; esac
    case $line in (''|'#'*|fi|esac) continue ;; (*'o pipefail'*) pipefail=1 ;; esac
    goes_on=$carries
    case " $line " in (*[!\\|]\\|[!\\|]*) pipes=1 ;; esac
    case $line in (exec*|*'||'*) ;; (*dump*|*[a-z_]restore*|*sql*|*mariadb*) carries=1 ;; esac
  done <"$file"
  case "$pipes:$pipefail $goes_on:$errexit" in ('1: '*|*' 1:')
    echo "${shellWarning}a failure inside \${file##*/} may go unnoticed. Run that script with bash and set -eo pipefail, or move its commands into the label" >&2 ;;
  esac
done`;
}

const hasPipefail = "(set -o pipefail) 2>/dev/null";
const unchecked = `echo "${shellWarning}a pipeline in this command cannot be checked, so only its last part counts" >&2`;

/** The rewriter does not look into `eval` and backticks. */
const hidesPipeline = /(?:(?<![\w-])eval\s.*|`[^`]*)(?<!\|)\|(?!\|)/;

function strictScript(command: string): string {
  const start = `if ${hasPipefail}; then set -o pipefail; fi`;
  try {
    const body = new Rewriter(`${command}\n`).script();
    // The last line ends the reading: a daemon that the command has started may keep the pipe open.
    const verdict =
      'worst=0; while read -r code last; do [ $code = 0 ] || worst=$code; [ -z "$last" ] || exit $worst; done; exit 1';
    const hidden = hidesPipeline.test(command) ? `${hasPipefail} || ${unchecked}; ` : "";
    return `${start}; ${hidden}{ (${keepingGoing(body)} 9>&1 >&8 8>&-; echo $? last) | (${verdict}); } 8>&1`;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return `${start}; ${command.includes("|") ? `${hasPipefail} || ${unchecked}` : ":"}\n${command}`;
  }
}

/** A subshell after which its parent goes on, also under `set -e`. */
function keepingGoing(text: string): string {
  return `belt_flags=$-; set +e; (case $belt_flags in (*e*) set -e ;; esac; ${text} )`;
}

/** Rewritten text, which depends on whether something around it handles its failure. */
type Piece = (isHandled: boolean) => string;

interface Command {
  readonly text: Piece;
  /** Empty for a compound command. */
  readonly words: readonly string[];
}

const wrappers = /^(?:\w+=|(?:env|exec|gosu|ionice|nice|runuser|su-exec|sudo|time|timeout)$)/;

/** Whether a simple command runs a program that writes or reads a dump. A client that is given a statement does not. */
function carriesData({ words }: Command): boolean {
  const rest = words.filter((word) => !/^\w+=/.test(word));
  const programs = (wrappers.test(rest[0] ?? "") ? rest : rest.slice(0, 1)).map((word) => word.replace(/.*\//, ""));
  if (programs.some((name) => /dump|backup|restore|.(?:ex|im)port|^(?:tar|sqlite3|etcdctl)$/.test(name))) return true;
  if (rest.includes("--rdb")) return true;
  const hasStatement = rest.some((word) => /^(?:-[a-zA-Z]*[ce]|--command|--execute)\b/.test(word));
  return !hasStatement && programs.some((name) => /^(?:psql|mysql|mariadb)$/.test(name));
}

/** A pipeline that ends as under `pipefail`. A part such as `yes` may be cut off by its reader. */
function checkedPipeline(parts: readonly Command[], isHandled: boolean): string {
  const each = parts.map(
    (part) => `(${keepingGoing(part.text(isHandled))} 7>&- 8>&-; echo $? ${carriesData(part) ? 0 : 141} >&7)`,
  );
  const verdict = `worst=0; for part in${" x".repeat(parts.length)}; do read -r code fine || exit 1; case $code in (0|$fine) ;; (*) worst=$code ;; esac; done; exit $worst`;
  return `{ { ${each.join(" | ")}; } 7>&1 >&8 | (${verdict}); } 8>&1`;
}

/** Runs `report` if a command fails, and keeps its exit code. */
function reporting(text: string, report: string): string {
  return `{ ${text}; belt_code=$?; [ $belt_code = 0 ] || ${report}; (exit $belt_code); }`;
}

const keyword = (names: string): RegExp => new RegExp(`^(?:${names})(?=[\\s;&|()<>]|$)`);
const closing = keyword("then|elif|else|fi|do|done|esac|\\}");

/** Reads POSIX shell syntax. @throws SyntaxError for anything else. */
class Rewriter {
  #rest: string;
  /** How many `$(` are open. */
  #depth = 0;
  /** The end markers of the here-documents that begin on the next line. */
  readonly #documents: string[] = [];

  constructor(source: string) {
    this.#rest = source;
  }

  script(): string {
    if (/(?<!\w)[789][<>]/.test(this.#rest)) throw new SyntaxError("it uses the spare file descriptors");
    const list = this.#list();
    this.#need(/^$/);
    return list(false);
  }

  #take(pattern: RegExp): string {
    const [text = ""] = pattern.exec(this.#rest) ?? [];
    this.#rest = this.#rest.slice(text.length);
    return text;
  }

  #need(pattern: RegExp): string {
    if (!pattern.test(this.#rest)) throw new SyntaxError(`expected ${pattern}`);
    return this.#take(pattern);
  }

  #blanks(): void {
    this.#take(/^(?:[ \t]|\\\n)*(?:#.*)?/);
  }

  /** Line breaks, with the here-documents after them. */
  #lines(): string {
    let text = "";
    for (this.#blanks(); this.#take(/^\n/); this.#blanks()) {
      text += "\n";
      for (const end of this.#documents.splice(0)) text += this.#need(new RegExp(`^(?:.*\\n)*?\\t*${end}(?:\\n|$)`));
    }
    return text;
  }

  #list(): Piece {
    const pieces: (Piece | string)[] = [this.#lines()];
    while (!/^(?:$|\)|;;)/.test(this.#rest) && !closing.test(this.#rest)) pieces.push(this.#statement());
    return joined(pieces);
  }

  /** Pipelines with `&&` and `||` between them. */
  #statement(): Piece {
    const chain: { not: string; parts: Command[]; after: string }[] = [];
    do {
      const [not, parts] = [this.#take(/^![ \t]+/), [this.#command()]];
      while (this.#take(/^\|(?!\|)/)) {
        const [lines, { text, words }] = [this.#lines(), this.#command()];
        parts.push({ text: joined([lines, text]), words });
      }
      chain.push({ not, parts, after: this.#take(/^(?:&&|\|\||;(?!;)|&)/) + this.#lines() });
    } while (/^(?:&&|\|\|)/.test(chain.at(-1)?.after ?? ""));
    const [isLast, isCodeRead] = [this.#rest === "", /^(?!echo|printf)[^;\n]*\$\?/.test(this.#rest)];
    const isInValue = this.#depth > 0;
    const pieces = chain.map(({ not, parts, after }, index): Piece => {
      const later = chain.slice(index);
      const isRetried = later.slice(1).some((one) => /^(?:break|exit|return)$/.test(one.parts[0]?.words[0] ?? ""));
      const isTested = not !== "" || isCodeRead || isRetried || later.some((one) => one.after.startsWith("||"));
      return (outer) => {
        const isHandled = outer || isTested;
        const text = parts.length > 1 ? checkedPipeline(parts, isHandled) : (parts[0]?.text(isHandled) ?? "");
        const [program] = parts[0]?.words ?? [];
        const isEnd = later.length === 1;
        if (isHandled) return `${not}${text} ${after} `;
        if (parts.some(carriesData) || (isEnd && parts.length > 1 && !isInValue))
          return `${reporting(text, "echo $belt_code >&9")} ${after} `;
        if (!isEnd || isLast || program === undefined) return `${text} ${after} `;
        const name = /^[\w./-]+/.exec(program)?.[0] ?? "a part";
        return `${reporting(text, `echo "${shellWarning}${name} exited with code $belt_code" >&2`)} ${after} `;
      };
    });
    return joined(pieces);
  }

  #command(): Command {
    const pieces = this.#compound();
    const isCompound = pieces.length > 0;
    const words: string[] = [];
    for (this.#blanks(); !/^(?:$|[\n;|)]|&(?!>))/.test(this.#rest); this.#blanks()) {
      if (isCompound && closing.test(this.#rest)) break;
      const redirect = this.#take(/^(?:\d?(?:<<[<-]?|[<>]&|>[>|]|<>|[<>])|&>>?)[ \t]*/);
      const before = this.#rest;
      const text = this.#word();
      const word = before.slice(0, before.length - this.#rest.length);
      if (/^\d?<<(?!<)/.test(redirect)) this.#documents.push(word.replace(/['"\\]/g, "").replace(/\W/g, "\\$&"));
      pieces.push(" ", redirect, (!redirect && nestedScript(words, word)) || text);
      if (!redirect) words.push(word);
    }
    if (pieces.length === 0) throw new SyntaxError("expected a command");
    return { text: joined(pieces), words };
  }

  /** Nothing if a simple command follows. */
  #compound(): (Piece | string)[] {
    if (/^(?:\(\(|function\s)/.test(this.#rest)) throw new SyntaxError("not POSIX");
    const definition = this.#take(/^\w+[ \t]*\(\)/);
    if (definition) return [definition, this.#lines(), this.#command().text];
    if (this.#take(/^\(/)) return ["( ", this.#list(), this.#need(/^\)/)];
    if (this.#rest.startsWith("[[ ")) return [this.#need(/^.*? ]]/)];
    let word = this.#take(keyword("if|while|until|for|case|\\{"));
    if (!word) return [];
    const pieces: (Piece | string)[] = [];
    if (word === "case") {
      pieces.push(word, this.#need(/^\s+/), this.#word(), this.#need(/^\s+in\b/), " ", this.#lines());
      while (!this.#take(keyword("esac")))
        pieces.push(this.#need(/^[^)]+\)/), this.#list(), this.#take(/^;;/), this.#lines());
      return [...pieces, " esac"];
    }
    for (; !/^(?:fi|done|})$/.test(word); word = this.#need(closing))
      if (word === "for") pieces.push(word, this.#command().text, this.#take(/^;/), this.#lines());
      else pieces.push(`${word} `, /^(?:if|elif|while|until)$/.test(word) ? this.#list()(true) : this.#list());
    return [...pieces, word];
  }

  #word(): Piece {
    const pieces: (Piece | string)[] = [];
    let isQuoted = false;
    do {
      if (this.#take(/^\$\((?!\()/)) {
        this.#depth += 1;
        pieces.push("$( ", this.#list(), this.#need(/^\)/));
        this.#depth -= 1;
        continue;
      }
      const text =
        this.#take(/^(?:\\.|`(?:\\.|[^`\\])*`|\$\(\((?:[^()]|\([^()]*\))*\)\)|\$\{(?:[^{}]|\{[^{}]*})*})/s) ||
        this.#need(isQuoted ? /^./s : /^(?:'[^']*'|[^ \t\n;&|()<>'])/);
      if (text === '"') isQuoted = !isQuoted;
      pieces.push(text);
    } while (isQuoted || /^[^ \t\n;&|()<>]/.test(this.#rest));
    return joined(pieces);
  }
}

function joined(pieces: readonly (Piece | string)[]): Piece {
  return (isHandled) => pieces.map((piece) => (typeof piece === "string" ? piece : piece(isHandled))).join("");
}

/** The strict form of a word that is the script of another shell, as in `su postgres -c '… | gzip'`. */
function nestedScript(before: readonly string[], word: string): string | undefined {
  const flag = before.findIndex((one) => /^-[a-z]*c$/.test(one));
  const isShell = before.some((one) => /(?:^|\/)(?:(?:a|ba|da)?sh|su|runuser)$/.test(one));
  const isClient = before.some((one) => /^(?:--|psql)$/.test(one)) && !/sh$/.test(before.at(-2) ?? "");
  if (!isShell || isClient || flag !== before.length - 1 || !/[|;\n]/.test(word)) return undefined;
  if (/^'[^']*'$/.test(word)) return quoteArgument(strictScript(word.slice(1, -1)));
  if (!/^"(?:\\.|\$(?!\()|[^"`\\$])*"$/s.test(word)) return word.includes("|") ? `'${unchecked};'${word}` : undefined;
  // The outer shell's variables are set aside meanwhile.
  const inner = word.slice(1, -1).replace(/\\([$`"\\])|\$/g, (_, escaped?: string) => escaped ?? "\0");
  return `"${strictScript(inner)
    .replace(/[$`"\\]/g, "\\$&")
    .replaceAll("\0", "$")}"`;
}
