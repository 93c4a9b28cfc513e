import { writeLines } from "../steps/file-scripts.ts";
import { strayLinksFile } from "../steps/paths.ts";

/**
 * Removes the VXLAN links that an engine has left on its host. To take an overlay down, an engine moves the link there from the
 * overlay's namespace, and then deletes it. If it exits in between, the link keeps the overlay's id, and the node cannot join that
 * overlay again, however often the engine is restarted. Scripts that stop an engine run this too: an older release wrote no drop-in.
 */
export const removeStrayLinks = "ls /sys/class/net | grep -x vx-0.....-..... | xargs -rn1 ip link delete";

const dropIn = `# Written by beltkit: a link that the engine left behind would keep this node out of its overlay network.
[Service]
ExecStartPre=-/bin/sh -c '${removeStrayLinks}'
`;

/**
 * Lines for a script with `stageFunctions` that have systemd remove such links before each start of the engine, once it has read its
 * units again. They fail if they wrote nothing, but do not end the script: an engine must also start on a full disk.
 */
export const addStrayLinksDropIn = `[ ! -s ${strayLinksFile} ] && (
${writeLines(strayLinksFile, dropIn).join("\n")}
) 2>/dev/null`;
