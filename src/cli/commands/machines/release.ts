import type { MachineView } from "../../../core/observe/observed.ts";
import { BeltError } from "../../../util/errors.ts";
import { compressNames } from "../../../util/ranges/ranges.ts";
import { force, moveLocalVolumes, noFile } from "../../arguments/overrides.ts";
import type { CliCommand } from "../../command.ts";
import { releasing, removeByName } from "./remove-named.ts";

/** Releases hosts that existed before the cluster. */
export const release: CliCommand = {
  usage: "<range...>",
  details:
    "Removes the hosts from the cluster file, shows the change, and applies it. Hosts in the swarm leave it first, under the same guards as for rm. Then beltkit undoes its changes: certificates, its keys in daemon.json, the engine's TLS endpoint, the hold on its packages, authorized SSH keys and its marker. Docker Engine stays installed, and so does nftables if the cluster file had a firewall; host names, containers and volumes stay. An engine with running containers is not restarted: it uses its own configuration from its next start.",
  options: [noFile, moveLocalVolumes, force],
  examples: [
    ["belt release box3", "One host, after a confirmation"],
    ["belt release 'node[3:4]' --yes", "Two hosts, without prompts"],
  ],
  json: "lines",
  completes: "machines",
  run: async (call, context) =>
    await removeByName(call, context, {
      ...releasing,
      refuse: refuseMade,
    }),
};

function refuseMade(views: readonly MachineView[], present: readonly string[]): void {
  const made = views.filter(({ name, machine }) => present.includes(name) && machine && !machine.given);
  if (made.length === 0) return;
  const names = compressNames(made.map(({ name }) => name));
  throw new BeltError("usage.invalid", `${names} did not exist before the cluster and can only be removed`, {
    hint: `belt rm ${names}`,
  });
}
