/** Containers, volumes and folders that last as long as a piece of work, also if belt is killed. */
import { emit, type LiveCluster } from "../../../core/context.ts";
import { messageOf } from "../../../util/errors.ts";
import { quoteCommand } from "../../../util/process/shell.ts";
import { runJob, startJob } from "../job.ts";
import type { VolumeHost } from "../volume-host.ts";

const scratchLabel = "belt.scratch";

/** The labels of a container or volume that {@link withScratch} removes. */
export function scratchLabels(id: string): Readonly<Record<string, string>> {
  return { [scratchLabel]: id, "belt.data": "disposable" };
}

/** Does the work, and then removes the folders, and all that has the {@link scratchLabels} of `id`. */
export async function withScratch<T>(
  context: LiveCluster,
  host: VolumeHost,
  { id, folders = [] }: { readonly id: string; readonly folders?: readonly string[] },
  work: () => Promise<T>,
): Promise<T> {
  const steady = new AbortController().signal;
  // After a crash of the machine, there are volumes that no job knows of.
  const clean = `remove() {
  for try in $(seq 30); do
    docker ps -aq -f "label=${scratchLabel}=$1" | xargs -r docker rm -fv
    docker volume ls -q -f "label=${scratchLabel}=$1" | xargs -r docker volume rm -f && return
    sleep 1
  done
  return 1
}
clean() {
  for id in $(docker volume ls -f label=${scratchLabel} --format '{{.Label "${scratchLabel}"}}'); do
    grep -qsF -e "$id" /run/beltkit-job.*/script || remove "$id"
  done
  remove ${id} && ${quoteCommand(["rm", "-rf", "--one-file-system", "--", ...folders])}
}`;
  const { connection } = host.session;
  const title = `remove the scratch data of ${id}`;
  const isClean = `/run/${id}.clean`;
  const armed = Promise.withResolvers<void>();
  // A job is killed a few seconds after belt, so the removal needs a session of its own.
  const text = `end() { rm ${isClean} || ${quoteCommand(["setsid", "sh", "-c", `${clean}\nclean`])}; exit; }
trap end TERM
say armed yes
exec >/dev/null 2>&1
sleep infinity & wait`;
  const guard = startJob(context, connection, { title, text, onOutput: () => armed.resolve() }, steady);
  await Promise.race([armed.promise, guard.ended]);
  try {
    return await work();
  } finally {
    await runJob(context, connection, { title, text: `${clean}\nclean && touch ${isClean}` }, steady).catch(
      (error: unknown) => emit(context, { event: "note", message: messageOf(error) }),
    );
    guard.stop();
    await guard.ended.catch(() => {}); // a lost connection ends it too
  }
}
