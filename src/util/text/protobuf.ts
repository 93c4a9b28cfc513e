/** The fields of a protocol buffer, by their numbers. */
export interface Fields {
  readonly numbers: ReadonlyMap<number, number>;
  /** Each value of a field that may be repeated. */
  readonly bytes: ReadonlyMap<number, readonly Buffer[]>;
}

/** Reads a message whose fields are all numbers or bytes. */
export function fieldsOf(message: Buffer): Fields {
  const numbers = new Map<number, number>();
  const bytes = new Map<number, Buffer[]>();
  let at = 0;
  const next = (): number => {
    let value = 0;
    for (let scale = 1; at < message.length; scale *= 128) {
      const byte = message.readUInt8(at);
      at += 1;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) break;
    }
    return value;
  };
  while (at < message.length) {
    const key = next();
    const value = next();
    const field = Math.floor(key / 8);
    if (key % 8 === 0) numbers.set(field, value);
    else {
      const values = bytes.get(field) ?? [];
      values.push(message.subarray(at, at + value));
      bytes.set(field, values);
      at += value;
    }
  }
  return { numbers, bytes };
}

/** The bytes at a path of field numbers through nested messages; none if a field is absent. */
export function bytesAt(message: Buffer, ...path: readonly number[]): Buffer {
  return path.reduce((outer, field) => fieldsOf(outer).bytes.get(field)?.at(-1) ?? Buffer.alloc(0), message);
}
