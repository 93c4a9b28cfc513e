import { expect } from "vitest";
import { asLaptop } from "./laptop.ts";
import { endingOf, openRig } from "./rig.ts";

/** A new local machine, as {@link asLaptop} makes it. */
export async function openLaptop(base: "bare" | "full") {
  const rig = await openRig(`laptop${process.pid}`, "groups:\n  all: { role: none, machines: laptop }\n");
  try {
    expect(endingOf(await rig.up())).toBe("done");
    const laptop = await asLaptop(await rig.machine("laptop"), base);
    return { ...laptop, [Symbol.asyncDispose]: () => rig[Symbol.asyncDispose]() };
  } catch (error) {
    await rig[Symbol.asyncDispose]();
    throw error;
  }
}
