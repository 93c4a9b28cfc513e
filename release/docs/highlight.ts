import type { HLJSApi, Language } from "highlight.js";
import core from "highlight.js/lib/core";
import bash from "highlight.js/lib/languages/bash";
import dockerfile from "highlight.js/lib/languages/dockerfile";
import javascript from "highlight.js/lib/languages/javascript";
import json from "highlight.js/lib/languages/json";
import typescript from "highlight.js/lib/languages/typescript";
import yaml from "highlight.js/lib/languages/yaml";

const highlighter = core.newInstance();
for (const [name, grammar] of Object.entries({ sh: commandLines, dockerfile, javascript, json, typescript, yaml }))
  highlighter.registerLanguage(name, grammar);

/** A block of code as HTML, with the classes that site.css colors. Empty for an unknown language: markdown-it then prints plain text. */
export function highlight(code: string, language: string): string {
  return highlighter.getLanguage(language) ? highlighter.highlight(code, { language }).value : "";
}

/** Bash as the pages use it: commands with flags, and files in here-documents. */
function commandLines(api: HLJSApi): Language {
  const command = { scope: "title", match: /(?<=^(?:\w+=\S* )*|&& |\| )(?:\.\/)?[a-z][\w./-]*(?= |$)/ };
  const flag = { scope: "attr", match: /(?<= )--?[a-z][\w-]*/ };
  const file = (before: string, subLanguage: string) => ({
    begin: new RegExp(`(?<=${before} <<'END')\\n`),
    end: /^(?=END$)/,
    subLanguage,
  });
  const files = [file("\\.yml", "yaml"), file("(?:Dockerfile|docker build .*)", "dockerfile")];
  // Without bash's keywords, which would color the `ls` of `belt ls`.
  return { contains: [...files, command, flag, ...(bash(api).contains ?? [])] };
}
