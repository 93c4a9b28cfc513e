import { expect } from "vitest";
import type { Json } from "../../support/clouds/openstack/client.ts";
import { type It, outcome, type Sandbox } from "./sandbox.ts";

const conflict = "409 conflictingRequest";

/** The status that an action leads to, or its refusal. */
async function after(sandbox: Sandbox, server: Json, action: string, argument?: unknown): Promise<string> {
  const answer = await sandbox.act(server, action, argument);
  return answer.status === 202 ? (await sandbox.idle(server)).status : outcome(answer);
}

function when(sandbox: Sandbox, server: Json, status: string): Promise<Json> {
  const look = () => sandbox.idle(server);
  return sandbox.api.until(look, (seen) => seen.status === status);
}

/** Power, sizes, metadata and the console. */
export function describeServerActions(it: It): void {
  it("stops, starts and reboots a server, and refuses what is so already", async ({ sandbox }) => {
    const server = await sandbox.server();
    expect(await after(sandbox, server, "os-start")).toBe(conflict);
    expect(await after(sandbox, server, "reboot", { type: "SOFT" })).toBe("ACTIVE");
    expect(await after(sandbox, server, "os-stop")).toBe("SHUTOFF");
    expect(await after(sandbox, server, "os-stop")).toBe(conflict);
    expect(await after(sandbox, server, "reboot", { type: "SOFT" })).toBe(conflict);
    expect(await after(sandbox, server, "os-start")).toBe("ACTIVE");
    expect(await after(sandbox, server, "os-stop")).toBe("SHUTOFF");
    expect(await after(sandbox, server, "reboot", { type: "HARD" })).toBe("ACTIVE");
  });

  it("wakes a paused, suspended or shelved server only by the matching action", async ({ sandbox }) => {
    const server = await sandbox.server();
    const ways = [
      ["pause", "PAUSED", "unpause"],
      ["suspend", "SUSPENDED", "resume"],
      ["shelve", "SHELVED_OFFLOADED", "unshelve"],
    ] as const;
    for (const [there, status, back] of ways) {
      expect(await after(sandbox, server, back), back).toBe(conflict);
      await sandbox.act(server, there);
      // A shelved server gives up its host a moment after its status says so.
      const hasArrived = (seen: Json) => seen.status === status && (seen.hostId === "") === (there === "shelve");
      await sandbox.api.until(() => sandbox.idle(server), hasArrived);
      expect(await after(sandbox, server, "os-start"), status).toBe(conflict);
      expect(await after(sandbox, server, back), back).toBe("ACTIVE");
    }
  });

  it("holds a resize until it is confirmed, which takes time and cannot be repeated", async ({ sandbox }) => {
    const [server, larger] = [await sandbox.server(), sandbox.flavor("largerFlavor")];
    expect(await after(sandbox, server, "confirmResize")).toBe(conflict);
    expect(await after(sandbox, server, "resize", { flavorRef: sandbox.flavor("flavor").id })).toBe("400 badRequest");
    await after(sandbox, server, "os-stop");
    expect(await after(sandbox, server, "resize", { flavorRef: larger.id })).toBe("VERIFY_RESIZE");
    // Only this tells that the server is still off.
    expect(await sandbox.look(server)).toMatchObject({ "OS-EXT-STS:power_state": 4 });
    expect(await after(sandbox, server, "os-start")).toBe(conflict);
    expect(await after(sandbox, server, "confirmResize")).toBe("204");
    expect(await after(sandbox, server, "confirmResize")).toBe("400 badRequest");
    expect(await sandbox.look(server)).toMatchObject({ status: "VERIFY_RESIZE", "OS-EXT-STS:task_state": null });
    expect(await when(sandbox, server, "SHUTOFF")).toMatchObject({ flavor: { original_name: larger.name } });
  });

  it("may fail to delete a server whose resize is being confirmed, and then takes a repeat", async ({ sandbox }) => {
    const server = await sandbox.server();
    await after(sandbox, server, "resize", { flavorRef: sandbox.flavor("largerFlavor").id });
    await sandbox.act(server, "confirmResize");
    const remove = async () => outcome(await sandbox.api.call("compute", "DELETE", `/servers/${server.id}`));
    expect(await remove()).toMatch(/^(204|500 computeFault)$/);
    expect(await remove()).toBe("204");
    await sandbox.gone(server);
  });

  it("keeps the flavor without a word when a resize finds no host", async ({ sandbox }) => {
    const [flavorRef, server] = [sandbox.flavor("impossibleFlavor").id, await sandbox.server()];
    expect(await after(sandbox, server, "resize", { flavorRef })).toBe("ACTIVE");
    const { flavor, fault } = await sandbox.look(server);
    expect([flavor, fault]).toEqual([server.flavor, undefined]);
  });

  it("merges metadata and shows the console, but not at the start of a build", async ({ sandbox }) => {
    const { server } = (await sandbox.order({ metadata: { a: "1", b: "2" } })).body;
    const merge = () => sandbox.api.call("compute", "POST", `/servers/${server.id}/metadata`, { metadata: { b: "3" } });
    const readConsole = () => sandbox.act(server, "os-getConsoleOutput", { length: 50 });
    expect((await Promise.all([merge(), readConsole()])).map(outcome)).toEqual([conflict, conflict]);
    await sandbox.idle(server);
    expect((await merge()).body).toEqual({ metadata: { a: "1", b: "3" } });
    expect((await readConsole()).body).toEqual({ output: expect.any(String) });
  });

  it("does nothing to a server that found no host", async ({ sandbox }) => {
    const server = await sandbox.server({ flavorRef: sandbox.flavor("impossibleFlavor").id });
    expect(await after(sandbox, server, "os-start")).toBe(conflict);
    expect(await after(sandbox, server, "os-stop")).toBe(conflict);
    expect(await after(sandbox, server, "reboot", { type: "HARD" })).toBe(conflict);
    const change = await sandbox.api.call("compute", "POST", `/servers/${server.id}/metadata`, {
      metadata: { a: "1" },
    });
    expect(outcome(change)).toBe(conflict);
  });
}
