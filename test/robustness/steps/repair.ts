import type { Entry, History, Step } from "../checker/history.ts";
import { isWhole } from "../checker/model.ts";
import { bucket } from "../world/files.ts";
import { commands, deploy } from "./commands.ts";

const changing = Object.values(commands)
  .flat()
  .map((text) => text.split(": ").at(-1).split(" ")[0]);

/** The printed commands that a user would try: those of a command that failed, or else those of the status. */
export function adviceAfter({ command, checks }: Entry): readonly string[] {
  const worthTrying = (source) =>
    (source?.advice ?? [])
      // Nobody begins in the middle of a chain. Its next link is advised once the first has run.
      .filter(({ line }) => !source.output.includes(`&& belt ${line}`))
      // That advice is for a service that can do without its files.
      .filter(({ line }) => !/belt\.data\.disposable=\S+ shop_db$/.test(line))
      .map(({ line }) => line.replace("BACKUP", bucket))
      // A machine stays in the file, so that the repair knows what a whole cluster is.
      .map((line) => line.replace(/^(rm|release) (?!.*--no-file).*/, "$& --no-file"))
      .filter((line) => changing.includes(line.split(" ")[0]) || /^(docker|ssh \S+) ./.test(line))
      // These only show something, never end, or have a blank to fill in.
      .filter(
        (line) =>
          !/ (ls|ps|status|show|inspect|logs|backups|journalctl|--help)\b|^watch$|'du |[ =][A-Z]{3,}\b|…/.test(line),
      )
      .map((line) => (line.startsWith("stack deploy") && !line.includes(" -c ") ? deploy : line));
  // An interrupted `scale` leaves machines that the file no longer has.
  if (command?.line === "up" && /this would remove .*\n.*Confirm with --allow-remove/.test(command.output))
    return ["up --allow-remove"];
  const own = command?.code === 0 ? [] : worthTrying(command);
  // A command that was rejected is repeated only after the step that its error names.
  if (command?.code === 2 && own.length > 1) return own.filter((line) => line !== command.line);
  return own.length > 0 ? own : worthTrying(checks.at(-1));
}

/** What a user does once the faults are over: apply both files, and follow belt's advice, three times at most. */
export function* repairSteps({ entries }: History, { folder }: Step): Generator<Step> {
  const tried = new Set<string>();
  function* withAdvice(line: string): Generator<Step> {
    yield { line, folder };
    for (let depth = 0; depth < 3 && (entries.at(-1).command.code !== 0 || (line === deploy && !isDone())); depth++) {
      const lines = adviceAfter(entries.at(-1));
      const advice = lines.findIndex((one) => one !== line && !tried.has(one));
      if (advice < 0) return;
      tried.add(lines[advice]);
      yield { advice, folder: /rotate/.test(lines[advice]) ? undefined : folder }; // the first folder keeps the keys
    }
  }
  const isDone = () => isWhole(entries.at(-1).after);

  for (let pass = 0; pass < 3; pass++) {
    const from = entries.length;
    yield* withAdvice("up");
    // `up` leaves a node drained if somebody asked for that.
    for (const [name, { node }] of Object.entries(entries.at(-1).after.machines))
      if (name.startsWith("node") && /^ready (drain|pause)/.test(node)) yield* withAdvice(`swarm activate ${name}`);
    yield* withAdvice(deploy);
    if (isDone() && entries.slice(from).every(({ command }) => command.code === 0)) return;
    folder = undefined; // a colleague who gets stuck hands over
  }
}
