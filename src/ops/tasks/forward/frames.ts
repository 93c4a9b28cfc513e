import { BeltError } from "../../../util/errors.ts";

/** The kinds of frames between belt and a relay, each as the letter that starts its header. */
export const kinds = {
  /** To the relay: connect to the port in the payload. */
  open: "O",
  /** To the relay: belt is still there. */
  heartbeat: "H",
  /** From the relay: it has started. The payload lists the ports that listen. */
  ready: "L",
  connected: "C",
  /** From the relay: the ports that listen, a newline, and the error of connect(2) unless that was a plain refusal. */
  refused: "N",
  /** From the relay: the task's container has ended. */
  gone: "G",
  data: "D",
  /** The sender has no more data for this connection, and still reads. */
  end: "E",
  /** The other side may send as many more bytes as the payload says. */
  credit: "W",
  /** The sender has closed the connection: with a reset, unless it has sent `end`. */
  close: "X",
} as const;

/** One message: a letter, a connection's number and the payload's length as 32 bits each, then the payload. Numbers in it are text. */
export interface Frame {
  readonly kind: string;
  /** 0 for frames that concern no connection. */
  readonly id: number;
  readonly payload: Buffer;
}

/** How many bytes of a connection may be under way in each direction. So a reader that stalls holds up no other connection. */
export const windowBytes = 1024 ** 2;

const headerBytes = 9;

/** The header of a frame whose payload has `size` bytes. */
export function frameHeader(kind: string, id: number, size: number): Buffer {
  const header = Buffer.allocUnsafe(headerBytes);
  header.write(kind, "latin1");
  header.writeUInt32BE(id, 1);
  header.writeUInt32BE(size, 5);
  return header;
}

/** Splits a stream of bytes into frames. Data is never copied: a frame of data that spans chunks comes out as several frames. */
export class FrameReader {
  /** The beginning of a header, or of a frame that is not data. */
  #rest: Buffer = Buffer.alloc(0);
  /** The connection whose data is arriving, and how many bytes of that frame are missing. */
  #data = { id: 0, missing: 0 };

  /** The frames in this chunk. @throws BeltError `ssh.too-much` for a frame that is larger than a window. */
  push(chunk: Buffer): readonly Frame[] {
    let rest = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    const frames: Frame[] = [];
    while (rest.length > 0) {
      if (this.#data.missing > 0) {
        const payload = rest.subarray(0, this.#data.missing);
        frames.push({ kind: kinds.data, id: this.#data.id, payload });
        this.#data.missing -= payload.length;
        rest = rest.subarray(payload.length);
        continue;
      }
      if (rest.length < headerBytes) break;
      const [kind, id, size] = [rest.toString("latin1", 0, 1), rest.readUInt32BE(1), rest.readUInt32BE(5)];
      if (size > windowBytes) throw new BeltError("ssh.too-much", `the relay announced a frame of ${size} bytes`);
      const end = headerBytes + (kind === kinds.data ? 0 : size);
      if (rest.length < end) break;
      if (kind === kinds.data) this.#data = { id, missing: size };
      else frames.push({ kind, id, payload: rest.subarray(headerBytes, end) });
      rest = rest.subarray(end);
    }
    this.#rest = rest;
    return frames;
  }
}
