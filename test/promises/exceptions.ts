/** Something that a release had and that is deliberately different now. */
export interface Exception {
  /** The line of the comparison that it excuses. */
  readonly change: RegExp;
  readonly reason: string;
}

/**
 * Every deliberate break of the recorded surface. Where two releases disagree, the programs of both must keep working if that can be
 * done. If not, the behavior that loses nothing and deploys what its author meant is right, whichever release had it.
 */
export const exceptions: readonly Exception[] = [
  {
    change: /^belt up --report = \*$/,
    reason: "It never worked: it ended with usage.not-yet. `belt report` writes the report.",
  },
  {
    change: /\[kind='cluster'\]\.version lost \d+$/,
    reason: "It is the number of the format, and journals are migrated when they are read.",
  },
  {
    change: /(^SwarmSpec|\.spec\.swarm)\.(autolock|certExpiryHours)\b/,
    reason: "Absent means that the swarm keeps its own setting. With a default, `up` would switch autolock off.",
  },
  {
    change: /^Finding\.fix may now be undefined$/,
    reason: "`checkHost` also returns findings with nothing to fix. The kinds of the first release all have one.",
  },
  {
    change: /^ProviderSpec\.pools is now required$/,
    reason: "Plug-ins of the second release read it. Only a test that builds a ProviderSpec by hand has to add it.",
  },
  {
    change: /^(Leniency|Resizing|UpOptions)\.acceptPause may now be undefined$/,
    reason: "Programs write these options, and those of the first release leave it out.",
  },
  {
    change: /^SharedResources\.remove\(\) result may now be void$/,
    reason: "Plug-ins of the first release return nothing, and only beltkit calls it.",
  },
];

/** The keys that `belt init` has gained. The rest of its file is as the releases printed it. */
export const addedLines = /^pinToData: true.*\n/m;

/** Checks in the scripts of one release that fail today, because another release promises the opposite. */
const overruledChecks: readonly string[] = [
  // 0.2.0 undid only the scaling. Autoscalers change counts all the time, and must not keep a bad release in place.
  'is "after scaling by hand: $(value hand_web V)" "after scaling by hand: 4"',
  // 0.2.0 reported success for edits that Docker ignores. --keep-existing gets past the refusal.
  `top networks 'default: { internal: true }' && ok deploy && is "$(docker network inspect -f '{{.Internal}}' net_default)" false`,
  `top volumes 'data: { driver_opts: { type: none, o: bind, device: /srv } }' && ok deploy && is "$(docker volume inspect -f '{{len .Options}}' vol_data)" 0`,
  // 0.2.0 waited for a node; 0.3.0 promises a refusal before any task is stopped. --grace waits.
  "eventually 'tasks early_web || ! signal first 0' && docker node update --label-add late=yes mg1 && ok finish first",
  // 0.2.0 escaped color codes in a pipe, which hid words from filters; 0.3.0 promises to remove them.
  `inside shop_web sh -c 'printf "\\033[31mred\\n" >/proc/1/fd/1' && ok belt logs shop_web && has out '\\\\u001b\\[31mred'`,
  // 0.3.0 deployed a value with a part missing, which 0.2.0 refused.
  `ok with_env 'A=x\${NOT_SET}' && says 'vars.env:1.*NOT_SET' && is "$(values)" 'x|||'`,
  `ok with_env "A='one' two" && says vars.env:1 && is "$(values)" 'one|||'`,
  // 0.3.0 put comments, backspaces and carriage returns into values; 0.2.0 read them as they were meant.
  `is "$(values)" $'# note|b\\t# note||'`,
  `is "$(values)" $'C:\\bin|||'`,
  `is "$(values)" $'one\\r\\ntwo|||'`,
  // 0.3.0 went back one release further than 0.2.0, which undid only the update by hand.
  'is "after an update by hand: $(value hand_web V)" "after an update by hand: 3"',
  // 0.3.0 failed a one-shot with a port, and refused a missing external volume. They deploy as in 0.2.0, with a warning.
  `stack port && service app "command: ['true'], ports: [{ target: 80, published: 8080, mode: host }], $once" && exits 1 deploy`,
  `stack every && docker volume create half && top volumes 'half: { external: true }' && service db 'volumes: ["half:/data"], deploy: { mode: global }' && refuses 2 half`,
  // 0.3.0 marked ended tasks in a pipe too, so filters written for 0.2.0 lost their lines.
  "ok belt logs web --grep started && has out '^web.1@mg1 \\(ended\\): +started'",
  // 0.3.0 gave a TTY to a script's one-off task, so scripts of 0.2.0 hung or lost stderr.
  "printf 'belt run web -- test -t 1\\nexit $?\\n' >typed.sh && ok at_terminal 'bash typed.sh'",
];

/** Steps of a release's scripts, after their exit codes, that end otherwise today. */
export const laterEndings: Readonly<Record<string, string>> = {
  // The first release refused this as an invalid cluster file; since the second, a guard refuses it.
  "2 belt rm mg1 --yes": "4 belt rm mg1 --yes",
  ...Object.fromEntries(overruledChecks.map((check) => [`0 ${check}`, `1 ${check}`])),
};

/**
 * The contradictions in behavior, under the release whose result was wrong, each with the reason for that choice. The keys are rows of
 * docs/reference/compatibility.md, which tells users both results.
 */
export const contradictions: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "9cd58e40": {
    "a harmful change": "Exit code 0 told scripts to go on during an outage.",
    "a restart while no manager answers": "Nothing could start the tasks again, so it was not harmless.",
    "labels and roles": "Drains were refused for the same loss.",
    "dry runs": "A script that asks first must get the answer of the command itself.",
    "`volume backup` without data":
      "The backup that a label asked for did not exist. Unlabelled mounts and a collapse in size may be harmless, so they only warn.",
    "a dump that loads in part": "A database that lacks a part of its backup was not restored.",
    "harmless deploys": "They succeeded in 0.2.0, and lose nothing.",
    "two deploys of one stack": "In 0.2.0, a deploy kept its stack to the end. Waiting lets both succeed.",
    "`stack rollback` after a manual change":
      "0.2.0 undid that change. Undoing the last deploy too removes a release that nobody asked to remove.",
    "unset variables in an env file":
      "0.2.0 refused them. An emptied password is not what the author meant; a value that the stack does not use only warns.",
    "comments and escapes in an env file":
      "One line cannot have two values, and that of 0.2.0 is the one that its author meant.",
    "`belt run` in a script at a terminal":
      "Without a TTY, as in 0.2.0, nothing hangs and no output is lost. A typed command keeps its TTY.",
    "`logs` and `ps` in a pipe":
      "With the prefixes and columns of 0.2.0, filters lose no lines. A terminal keeps those of 0.3.0.",
  },
  "2787315c": {
    "`stack rollback` after a failed one": "Trying it again, as 0.3.0 does, ends at the release that was asked for.",
    "`stack rollback` after scaling": "As in 0.3.0, an autoscaler must not keep a bad release in place.",
    "ports or settings that Docker rejects":
      "The deploy fails in both releases, with 1 or 2. Only that of 0.3.0 leaves the stack whole.",
    "a service that gets no node or image":
      "Both exit with 1, unless the node or the image comes within the grace period. 0.3.0 stops no task.",
    "edits to an existing network or volume":
      "Docker cannot apply them, so a success would not be what the author meant.",
    "a stack's data":
      "The refusals of 0.3.0 keep a service from running on an empty volume, or beside a second writer.",
    "`PATH` and proxies in an env file":
      "A file of values must not choose the programs that get the operator's logins.",
    "colors in piped `logs`":
      "A line has either escaped codes or none. Without them, as in 0.3.0, filters find its words.",
    "`rm` while no manager answers": "Permission to lose data is no permission for an outage, as 0.3.0 says.",
    "`upgrade engine`": "Scripts of 0.3.0 rely on it for the runtime's security updates.",
    "`doctor`, `plan --detailed-exit-code`": "Monitors written for 0.3.0 would miss a failed node.",
    "`adopt`": "Scripts of 0.3.0 take exit code 0 to mean that the hosts can be adopted.",
  },
  "6e4b9a8c": {
    "removing a machine": "Later releases promise that no data is destroyed without consent.",
    "stopping or restarting a node": "Later releases promise that no task leaves its data without consent.",
    "`up` that reverts a manual change": "Later releases promise to restart no engine unasked.",
    "`restore`": "A manager that comes back would run a second swarm.",
    "`doctor` on a broken swarm": "Monitors written for later releases rely on exit code 1.",
    "rows without an address in `init`": "A cluster without some of its hosts is not what the list's author meant.",
    "`azure.otherSizes: []`": "Its author meant no other sizes, as later releases read it.",
  },
  f00ad0a: {
    "`.belt` folders": "That release left no mark that tells its own folder from a planted one.",
    "credentials as variables": "Later releases promise that a cluster file cannot read them unasked.",
    "`export`": "Scripts of later releases hand exports to people who must not get the CA's key.",
    "`status` on an unhealthy swarm": "Monitors written for later releases rely on exit code 6.",
    "a second cluster of one name":
      "Pipelines of later releases rely on the refusal, so that a lost folder does not double their machines.",
    "`scale` to other names": "The refusal of later releases destroys no machine.",
    "`down A --cluster B`": "The refusal of later releases destroys no cluster.",
    "roles in `init`": "Later releases follow the hosts' names, which say what their author meant.",
  },
};
