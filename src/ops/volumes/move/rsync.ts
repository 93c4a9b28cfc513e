import { posix } from "node:path";
import type { Duplex } from "node:stream";
import { emit, type LiveCluster } from "../../../core/context.ts";
import { field, mustRunScript, type ScriptResult } from "../../../core/hosts/steps/script.ts";
import { addressFromHere, fromInside } from "../../../core/machine-address.ts";
import { generateKeyPair } from "../../../ssh/keys.ts";
import { BeltError, isBeltError } from "../../../util/errors.ts";
import { quoteArgument } from "../../../util/process/shell.ts";
import { visibleLine } from "../../../util/text/visible.ts";
import { jobFailed, jobFile, longestJobMs, pour, runJob, startJob, withBridge } from "../job.ts";
import { incomingName, type VolumeHost } from "../volume-host.ts";

/** Owners, modes, times to the nanosecond, hard links, ACLs, extended attributes, devices and holes. */
const attributes = "-lptgoDHAXS --numeric-ids --modify-window=-1";
/** The comment of the key's line in `authorized_keys`. */
const mark = "beltkit-volume-copy";

/** Each entry of the current folder with its inode and its time of change, which no program can set. */
const listing = `find . -ignore_readdir_race -printf '%i %C@ %p\\0' | sort -z -S 32M -T /var/tmp`;

/** The ends of a copy. The volumes that receive it exist. */
interface Ends {
  readonly from: VolumeHost;
  readonly to: VolumeHost;
  readonly volumes: readonly string[];
}

/**
 * Copies volumes into their incoming volumes on another machine. The source logs in there with a key of its own, which can only write
 * those folders, and only as long as this is open. If it cannot log in, the data goes through belt's connections.
 */
export class Copier implements AsyncDisposable {
  readonly #context: LiveCluster;
  readonly #ends: Ends;
  readonly #key = generateKeyPair(mark);
  /** Aborts when the target is lost, which rsync would notice much later. */
  readonly #lost = new AbortController();
  #revoke = async (): Promise<void> => {};
  /** The script on the target that runs its rsync. */
  #server = "";
  /** The lines of a job that make `$job/ssh` log in on the target; absent if that does not work. */
  #login: string | undefined;
  /** The volumes whose copies have no hard links, through which a write in place would reach another file. */
  readonly #unlinked = new Set<string>();

  constructor(context: LiveCluster, ends: Ends) {
    [this.#context, this.#ends] = [context, ends];
  }

  /** Lets the source in, and finds out whether it gets there. */
  async open(signal: AbortSignal): Promise<void> {
    const { from, to } = this.#ends;
    await this.#grant(signal);
    const login = this.#loginLines();
    const probe = { title: `log in on ${to.name}`, text: `${login}\nsh "$job/ssh" target | grep -q @RSYNCD` };
    try {
      await runJob(this.#context, from.session.connection, probe, signal);
      this.#login = login;
    } catch (error) {
      if (!isBeltError(error, "volume.failed")) throw error;
      emit(this.#context, { event: "note", message: `${error.message}; the data goes through this host instead` });
    }
  }

  /** Copies a volume that may be in use. Whatever changes meanwhile is left to {@link finish}. */
  async copy(volume: string, signal: AbortSignal): Promise<void> {
    await this.#rsync(volume, volume, { verb: "copy", flags: "-r --delete --partial", isLive: true }, signal);
  }

  /** Compares the content of all files while they may be in use, corrects the copy, and notes which versions it has seen. */
  async compare(volume: string, signal: AbortSignal): Promise<void> {
    await this.#flush(volume, signal);
    // After the sync, a write through a memory map changes its file's time again.
    const before = `(umask 077; ${listing} >${this.#seenFile(volume)}) && sync -f . || exit 1`;
    await this.#rsync(
      volume,
      volume,
      { verb: "compare", flags: `-rc --delete ${this.#inPlace(volume)}`, before, isLive: true },
      signal,
    );
    await this.#flush(volume, signal);
  }

  /**
   * Makes the copy equal to a volume that nothing writes any more, and durable. Only files that changed since {@link compare} are read.
   *
   * @param source the volume's name by now.
   * @throws BeltError `volume.failed` if they still differ.
   */
  async finish(volume: string, source: string, signal: AbortSignal): Promise<void> {
    const seen = this.#seenFile(volume);
    // The top folder is always there, so an empty listing has failed. It is not among the changes, where rsync would read all files in it.
    const before = `${listing} >${seen}.now && [ -s ${seen}.now ] && comm -z -13 ${seen} ${seen}.now >${seen}.new &&
  sed -zn 's|^[^ ]* [^ ]* \\./|./|p' ${seen}.new >${seen}.changed || exit 1`;
    const changed = `--from0 --files-from=${seen}.changed`;
    const differences = async (): Promise<string> =>
      field(
        (
          await this.#rsync(
            volume,
            source,
            { verb: "compare", flags: `-nc ${changed} --out-format='belt.differs=%n'` },
            signal,
          )
        ).fields,
        "differs",
      );
    const all = { verb: "copy the rest of", flags: "-r --delete" };
    await this.#rsync(volume, source, { ...all, flags: `${all.flags} ${this.#inPlace(volume)}`, before }, signal);
    if (await differences()) {
      // A file was changed, and given its former size and time.
      await this.#rsync(volume, source, { ...all, flags: `--ignore-times ${changed}` }, signal);
      await this.#rsync(volume, source, all, signal);
      const file = await differences();
      if (file)
        throw new BeltError(
          "volume.failed",
          `the copy of ${volume} on ${this.#ends.to.name} differs in ${visibleLine(file)}`,
          {
            hint: "Check that nothing else writes to the volume, and that both file systems keep the same attributes.",
          },
        );
    }
    await this.#onTarget(volume, "sync -f .", signal);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { from, volumes } = this.#ends;
    const text = `rm -f ${volumes.map((volume) => `${this.#seenFile(volume)}*`).join(" ")}`;
    const script = { title: "remove the lists of files", text, deadlineMs: 10_000 };
    // A machine that is lost has forgotten the key, and the next move overwrites the lists.
    await Promise.allSettled([
      this.#revoke(),
      mustRunScript(from.session.connection, script, new AbortController().signal),
    ]);
  }

  /** Beside the volumes, where only root can write. */
  #seenFile(volume: string): string {
    const { from, volumes } = this.#ends;
    const own = from.volumes.find(({ driver }) => driver === "local")?.path ?? "";
    return quoteArgument(posix.join(own, `../../../beltkit-move.${volumes.indexOf(volume)}`));
  }

  #inPlace(volume: string): string {
    return this.#unlinked.has(volume) ? "--inplace" : "";
  }

  async #flush(volume: string, signal: AbortSignal): Promise<void> {
    const text = 'sync -f . && linked=$(find . ! -type d -links +1 -printf yes -quit) && say linked "$linked"';
    if (field((await this.#onTarget(volume, text, signal)).fields, "linked")) this.#unlinked.delete(volume);
    else this.#unlinked.add(volume);
  }

  #onTarget(volume: string, command: string, signal: AbortSignal): Promise<ScriptResult> {
    const { to } = this.#ends;
    const text = `cd ${quoteArgument(to.pathOf(incomingName(volume)))} && ${command}`;
    return runJob(this.#context, to.session.connection, { title: `write ${volume} to its disk`, text }, signal);
  }

  async #rsync(
    volume: string,
    source: string,
    { verb, flags, before = "", isLive }: Pass,
    outer: AbortSignal,
  ): Promise<ScriptResult> {
    const { from, to, volumes } = this.#ends;
    const signal = AbortSignal.any([outer, this.#lost.signal]);
    const run = (shell: string, inner: AbortSignal): Promise<ScriptResult> => {
      // 24 and 23 are for files that vanish or shrink while they are read.
      const text = `${this.#login ?? ""}
umask 077
cd ${quoteArgument(from.pathOf(source))} || exit 1
${before}
rsync ${attributes} ${flags} ${this.#login ? "" : "--blocking-io"} -e "${shell}" ./ target::v${volumes.indexOf(volume)}/ 2>"$job/errors"
code=$?
grep -v 'has vanished' "$job/errors" | head -n 20
${isLive ? `case $code in 23|24) grep -qvE '${whileInUse}' "$job/errors" || code=0 ;; esac` : ""}
exit $code`;
      return runJob(this.#context, from.session.connection, { title: `${verb} ${volume} for ${to.name}`, text }, inner);
    };
    if (this.#login) return await run("sh $job/ssh", signal);
    const serve = async (stream: Duplex, inner: AbortSignal): Promise<void> => {
      const options = { stdin: stream, collect: false, sudo: true, deadlineMs: longestJobMs, signal: inner };
      await to.session.connection.exec(["sh", this.#server], { ...options, onStdout: (chunk) => pour(stream, chunk) });
      stream.end();
    };
    return await withBridge(from.session.connection, serve, run, signal);
  }

  #loginLines(): string {
    const { machine, connection } = this.#ends.to.session;
    const options = {
      BatchMode: "yes",
      Ciphers: "aes128-gcm@openssh.com,aes256-gcm@openssh.com,chacha20-poly1305@openssh.com,aes256-ctr",
      ConnectTimeout: 8,
      GlobalKnownHostsFile: "/dev/null",
      HostKeyAlias: "target",
      HostName: addressFromHere(fromInside(this.#context.spec).ssh, { ...machine, engineEndpoint: undefined }),
      IdentitiesOnly: "yes",
      KexAlgorithms: "curve25519-sha256,ecdh-sha2-nistp256,diffie-hellman-group16-sha512",
      LogLevel: "ERROR",
      Port: machine.engineEndpoint ? 22 : machine.port,
      ServerAliveInterval: 15,
      StrictHostKeyChecking: "yes",
      User: connection.user,
    };
    const flags = Object.entries(options).map(([key, value]) => `-o ${quoteArgument(`${key}=${value}`)}`);
    return [
      jobFile("key", this.#key.privateKey.reveal()),
      jobFile("hosts", `target ${connection.hostKey}`),
      jobFile(
        "ssh",
        `exec ssh -T -F /dev/null -i "$job/key" -o "UserKnownHostsFile=$job/hosts" ${flags.join(" ")} "$@"`,
      ),
    ].join("\n");
  }

  /** The key's only command lies in the job's folder, so its line is of no use after a power cut either. */
  async #grant(signal: AbortSignal): Promise<void> {
    const { to, volumes } = this.#ends;
    const { connection } = to.session;
    const settings = [
      ...["uid = 0", "gid = 0", "use chroot = yes", "munge symlinks = no", "numeric ids = yes", "reverse lookup = no"],
      ...["read only = no", "write only = yes", "log file = /dev/null"],
      ...volumes.map((volume, index) => `[v${index}]\npath = ${to.pathOf(incomingName(volume))}`),
    ];
    const text = `${jobFile("rsyncd.conf", settings.join("\n"))}
echo "exec rsync --server --daemon --config=$job/rsyncd.conf ." >"$job/serve"
keys=$(readlink -f "$(getent passwd ${quoteArgument(connection.user)} | cut -d : -f 6)/.ssh/authorized_keys")
authorize() {
  [ -f "$keys" ] && new=$(mktemp "$keys.XXXXXX") || return
  cp -a "$keys" "$new" && line=$1 awk '$NF != "${mark}"; END { if (ENVIRON["line"] != "") print ENVIRON["line"] }' "$keys" >"$new" &&
    sync "$new" && mv -f "$new" "$keys"
  rm -f "$new"
}
trap 'authorize ""; pkill -f -- "--config=$job/"; exit' TERM PIPE
authorize "restrict,command=\\"${connection.user === "root" ? "" : "sudo -n "}sh $job/serve\\" ${this.#key.publicKey}"
say server "$job/serve"
sleep ${longestJobMs / 1000} & wait`;
    const granted = Promise.withResolvers<string>();
    let output = "";
    const onOutput = (more: string): void => {
      output = (output + more).slice(-1000);
      const [, server] = /belt\.server=(\S+)\n/.exec(output) ?? [];
      if (server) granted.resolve(server);
    };
    const title = "receive volumes";
    const job = startJob(this.#context, connection, { title, text, onOutput }, signal);
    const ended = job.ended
      .then((result) => Promise.reject(jobFailed(connection, title, result)))
      .catch((error: unknown) => {
        granted.reject(error);
        this.#lost.abort(error);
      });
    this.#revoke = () => {
      job.stop();
      return ended;
    };
    this.#server = await granted.promise;
  }
}

/** What rsync says of files that change under it. */
const whileInUse = "vanished|No such file|No data available|failed verification|code 2[34]";

/** One run of rsync. */
interface Pass {
  readonly verb: string;
  readonly flags: string;
  /** What to run first, in the volume's folder. */
  readonly before?: string;
  readonly isLive?: true;
}
