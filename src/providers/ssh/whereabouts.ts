import type { Connection } from "../../ssh/connection.ts";
import { engineUnits, type GivenHost } from "../hosts.ts";
import { type Marker, parseMarker, printMarker } from "./marker.ts";

/** What a host says of itself. */
export interface Whereabouts extends Pick<GivenHost, "maskedUnits"> {
  readonly marker: Marker | undefined;
  /** Its own address that this connection reached. */
  readonly ownAddress: string | undefined;
  /** Whether it no longer has the address that it was asked for. */
  readonly hasMoved: boolean;
}

/** Prints a line for each answer, then the marker. */
const script = [
  'PATH=$PATH:/usr/sbin:/sbin; former=$1; set -- $SSH_CONNECTION; echo "$3"',
  "case $(ip -o address show 2>/dev/null) in *\" $former/\"*|'') echo here ;; *) echo moved ;; esac",
  `masked=; for unit in ${engineUnits.join(" ")}`,
  'do [ ! "/etc/systemd/system/$unit" -ef /dev/null ] || masked="$masked $unit"; done; echo "$masked"',
  printMarker,
].join("; ");

/**
 * Asks a host whose it is, where, and whether its engine can start, in one command. Changes nothing.
 *
 * @throws BeltError `ssh.*`, `state.*`
 */
export async function readWhereabouts(
  connection: Connection,
  known: string | undefined,
  signal: AbortSignal,
): Promise<Whereabouts> {
  const { stdout } = await connection.exec(["sh", "-c", script, "sh", known ?? ""], { signal });
  const [ownAddress = "", place, masked = "", ...marker] = stdout.split("\n");
  const maskedUnits = masked.split(" ").filter((unit) => unit !== "");
  return {
    marker: parseMarker(connection.name, marker.join("\n")),
    ownAddress: ownAddress === "" ? undefined : ownAddress,
    hasMoved: known !== undefined && place === "moved",
    ...(maskedUnits.length > 0 && { maskedUnits }),
  };
}
