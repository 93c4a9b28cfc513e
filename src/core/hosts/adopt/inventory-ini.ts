type Part = "hosts" | "children" | "vars";
type Section = Readonly<Record<Part, Record<string, unknown>>>;

/** Whether a text is an Ansible inventory in INI form: it has sections, or variables of Ansible. */
export function isIniInventory(text: string): boolean {
  return /^\s*\[[\w:.-]+\]\s*(?:#.*)?$/m.test(text) || /^[^#;]*\bansible_\w+\s*=/m.test(text);
}

/** An inventory in INI form as the object that it is in YAML. Source: Ansible's `ini` inventory plugin. */
export function readIniInventory(text: string): object {
  const sections = new Map<string, Section>();
  let [name, part]: [string, Part] = ["ungrouped", "hosts"];
  for (const line of text.split("\n").map((one) => one.replace(/^\s*;.*|(?:^|\s)#.*/, "").trim())) {
    if (line === "") continue;
    const title = /^\[([^\]:]+)(?::(children|vars))?\]$/.exec(line);
    if (title) [name, part] = [title[1] ?? name, title[2] === "children" || title[2] === "vars" ? title[2] : "hosts"];
    const section = sections.get(name) ?? { hosts: {}, children: {}, vars: {} };
    sections.set(name, section);
    if (!title) Object.assign(section[part], read[part](line));
  }
  return Object.fromEntries(sections);
}

/** What one line says in each kind of section. */
const read: Readonly<Record<Part, (line: string) => Readonly<Record<string, unknown>>>> = {
  children: (line) => ({ [line]: null }),
  vars: (line) => {
    const [key = "", ...value] = line.split("=");
    return { [key.trim()]: unquoted(value.join("=").trim()) };
  },
  hosts: (line) => {
    const [pattern = ""] = line.split(/\s+/, 1);
    const [, host = pattern, port] = /^([^:]+|.*\]):(\d+)$/.exec(pattern) ?? [];
    const pairs = [...line.matchAll(/\s(\w+)=("[^"]*"|'[^']*'|\S*)/g)];
    const vars = Object.fromEntries(pairs.map(([, key = "", value = ""]) => [key, unquoted(value)]));
    return { [host]: { ...(port ? { ansible_port: port } : {}), ...vars } };
  },
};

function unquoted(value: string): string {
  return value.replace(/^(["'])(.*)\1$/, "$2");
}
