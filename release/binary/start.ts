/** What a single executable runs first: it finds the program inside, and runs that. */
import { getAssetKeys, getRawAsset } from "node:sea";
import { loadChunks } from "./load-chunks.ts";

const read = (name: string): Buffer => Buffer.from(getRawAsset(name));
/** A build for another platform has nothing compiled. */
const compiled = (name: string): Buffer | undefined => (getAssetKeys().includes(name) ? read(name) : undefined);

loadChunks((name) => ({ code: read(name), compiled: compiled(`${name}.compiled`) })).load("bin.js");
