import { missingImage, swarmSituations } from "../contract/swarm.ts";
import { groupsOf, openInWorld } from "../support/in-world.ts";
import { withSwarm } from "../support/swarm/state.ts";
import { hostnameOf } from "../support/unlike.ts";
import { powerIn } from "../support/world/power.ts";

swarmSituations(async () => {
  const all = await openInWorld(groupsOf("mg1", "node[1:2]"), { hasPower: true });
  await all.up();
  return {
    ...all,
    createService: async () => {
      all.change(() => ({
        tasks: [{ on: "node1", service: "web", constraints: [`node.hostname==${hostnameOf("node1")}`] }],
      }));
      const behaviors = [{ image: missingImage, error: `No such image: ${missingImage}` }];
      all.change((world) => withSwarm(world, "swarm-of-mg1", { behaviors }));
    },
    kill: (name) => powerIn(all.folder).stop(all.world().machines[name].machine),
  };
});
