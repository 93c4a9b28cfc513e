import { writeFile } from "node:fs/promises";
import path from "node:path";
import { expect, it } from "vitest";
import { must, on, postgres, pushPostgres } from "../support/database.ts";
import { managersAndWorkers, openRig } from "../support/rig.ts";

it("rolls back over a change of mode by the printed fixes, and keeps the service", async () => {
  await using rig = await openRig("mode", managersAndWorkers(1));
  await must(rig, "up --yes");
  await pushPostgres(rig);
  const deploy = async (mode: string, code = 0) => {
    const web = { image: postgres, command: "sleep 1d", stop_signal: "SIGKILL" };
    const services = { web, api: { ...web, deploy: { mode } } };
    await writeFile(path.resolve(rig.state, "../../shop.yml"), JSON.stringify({ version: "3.8", services }));
    return await must(rig, "stack deploy -c shop.yml --resolve-image never shop", code);
  };
  const follow = async (said: string) => {
    for (const line of /belt docker service rm .*/.exec(said)[0].split(" && ")) await must(rig, line);
  };
  const api = () => on(rig, "mg1", "docker service ls -f name=shop_api --format '{{.Mode}} {{.Replicas}}'");
  await deploy("replicated");
  await follow(await deploy("global", 2));
  await deploy("global");
  const refusal = await must(rig, "stack rollback shop", 2);
  expect(await api()).toBe("global 2/2\n");
  await follow(refusal);
  expect(await api()).toBe("replicated 1/1\n");
});
