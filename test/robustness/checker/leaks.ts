import { globSync, readdirSync, readFileSync } from "node:fs";

/** The names of the secrets that a text contains. */
export function secretsIn(text: string, secrets: Readonly<Record<string, string>>): readonly string[] {
  const all = { ...secrets, "PRIVATE KEY-----": "a private key", "SWMKEY-1-": "the unlock key" };
  return Object.entries(all).flatMap(([value, name]) => (text.includes(value) ? [name] : []));
}

/** Looks for secrets in belt's logs and journals, and in the arguments of processes that live for a tenth of a second. */
export function watchForLeaks(folder: string, secrets: Readonly<Record<string, string>>) {
  const found = new Set<string>();
  let known = new Set<string>();
  const timer = setInterval(() => {
    const pids = new Set(readdirSync("/proc"));
    for (const pid of pids.difference(known)) {
      const args = readIfThere(`/proc/${pid}/cmdline`);
      for (const [value, name] of Object.entries(secrets))
        if (args.includes(value)) found.add(`${name} in the arguments of ${args.split("\0")[0]}`);
    }
    known = pids;
  }, 100);
  return {
    found(): readonly string[] {
      for (const file of globSync(["*/.belt/*/{journal,log/*}", "watcher.log"], { cwd: folder }))
        for (const name of secretsIn(readIfThere(`${folder}/${file}`), secrets)) found.add(`${name} in ${file}`);
      return [...found];
    },
    [Symbol.dispose]: () => clearInterval(timer),
  };
}

function readIfThere(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return "";
  }
}
