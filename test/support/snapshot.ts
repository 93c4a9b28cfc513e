import { execFile } from "node:child_process";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";

/** Commits the files of a folder as they are, without those that it ignores, to a new repository. Resolves with its URL. */
export async function snapshot(folder: string, repository: string): Promise<string> {
  const git = (...words: readonly string[]) => promisify(execFile)("git", words, { cwd: folder });
  await git("init", "--quiet", "--bare", repository);
  const inRepository = [`--git-dir=${repository}`, `--work-tree=${folder}`];
  await git(...inRepository, "add", "--all");
  const author = ["-c", "user.name=test", "-c", "user.email=test@localhost"];
  await git(...inRepository, ...author, "commit", "--quiet", "--no-gpg-sign", "--no-verify", "--message=Snapshot");
  return pathToFileURL(repository).href;
}
