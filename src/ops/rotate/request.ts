import { readCertificate } from "../../pki/fits.ts";
import { type KeyKind, keyKinds } from "../../state/keys/rotations.ts";
import { BeltError } from "../../util/errors.ts";
import { quoteCommand } from "../../util/process/shell.ts";
import { pemBlocks } from "../../util/text/pem.ts";
import type { RotationRequest } from "./types.ts";

/** The keys of a request, in the order in which they are replaced: SSH first, since it opens all the others. */
export function keysOf({ keys }: RotationRequest): readonly KeyKind[] {
  return keyKinds.filter((kind) => keys === "all" || keys.includes(kind));
}

/** The command for a request, without the flags that only lift a guard. */
export function commandOf(request: RotationRequest): string {
  const { keys, now, finish, swarmCa, operator } = request;
  if (operator !== undefined) return quoteCommand(["belt", "access", "rm", operator, "--rotate"]);
  const external =
    typeof swarmCa === "object" ? ["--external-ca", swarmCa.url, "--ca-cert", swarmCa.file ?? "FILE"] : [];
  return quoteCommand([
    ...["belt", "rotate", ...(keys === "all" ? ["--all"] : keysOf(request))],
    ...(finish ? ["--finish"] : []),
    // The first spelling of --revoke-now: unfinished rotations are stored under this text, and programs may compare it.
    ...(now ? ["--now"] : []),
    ...(swarmCa === "internal" ? ["--internal-ca"] : external),
  ]);
}

/** @throws BeltError `usage.invalid` for a request that contradicts itself, or names an external CA that no swarm could use. */
export function checkRequest(request: RotationRequest, nowMs: number): void {
  const { finish, swarmCa } = request;
  const keys = keysOf(request);
  if (keys.length === 0) throw invalid("no key was named", `Name one of ${keyKinds.join(", ")}, or add --all.`);
  if (finish && keys.join() !== "ca")
    throw invalid("--finish ends a rotation of the CA, and replaces no other key", "Run: belt rotate ca --finish");
  if (swarmCa !== undefined && !keys.includes("swarm-ca"))
    throw invalid("--external-ca and --internal-ca are for the swarm's CA", "Name that key: belt rotate swarm-ca");
  if (typeof swarmCa !== "object") return;
  const { url, certificate, file = "the external CA's certificate" } = swarmCa;
  const parsed = URL.canParse(url) ? new URL(url) : undefined;
  if (parsed?.protocol !== "https:" || parsed.username !== "" || parsed.password !== "")
    throw invalid(
      "the address of an external CA must be an https URL without a login",
      "For cfssl: --external-ca https://HOST:8888/api/v1/cfssl/sign",
    );
  const [only, ...others] = pemBlocks(certificate);
  const root = others.length === 0 ? readCertificate(only ?? "") : undefined;
  const hint = "Give a PEM file with only the CA's self-signed root certificate, and without its key.";
  if (!root?.ca || !root.checkIssued(root)) throw invalid(`${file} is not a single root certificate`, hint);
  if (root.validToDate.getTime() < nowMs)
    throw invalid(`${file} expired on ${root.validToDate.toISOString().slice(0, 10)}`, hint);
}

function invalid(message: string, hint: string): BeltError {
  return new BeltError("usage.invalid", message, { hint });
}
