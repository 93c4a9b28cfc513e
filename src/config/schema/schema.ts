import { z } from "zod";
import { balancer } from "./balancer.ts";
import { disks } from "./disks.ts";
import { dns } from "./dns.ts";
import { engine } from "./engine.ts";
import { firewall } from "./firewall.ts";
import { hooks } from "./hooks.ts";
import { hostSettings } from "./host-settings.ts";
import { rollout } from "./rollout.ts";
import {
  advertise,
  hostAddress,
  hostName,
  hours,
  interval,
  ipAddress,
  jumpHosts,
  label,
  labelKey,
  network,
  nodeId,
  userName,
  zone,
} from "./schema-parts.ts";
import { heal, watch } from "./watch.ts";

const labels = z.record(labelKey, z.string());

const ssh = z.strictObject({
  user: userName
    .optional()
    .describe(
      "The user that belt logs in as on existing hosts; other machines have their provider's user. Any user but root needs sudo without a password. Default: the user in your own SSH configuration.",
    ),
  authorizedKeys: z
    .array(z.string().min(1))
    .default([])
    .describe(
      "Public keys, or their files, that every machine accepts beside the cluster's own key. belt up applies edits to existing machines. For access that expires: belt access add.",
    ),
  jump: jumpHosts
    .optional()
    .describe(
      "The SSH jump hosts through which belt reaches existing hosts and machines without a public address; separate several with commas. Default: for existing hosts, the jump hosts of your own SSH configuration.",
    ),
  reach: z
    .enum(["public", "private"])
    .optional()
    .describe(
      "Whether belt connects to the public or the private address of each machine. Private addresses need a VPN, a peered network or ssh.jump. Default: public, if the machine has a public address.",
    ),
});

const addressPool = z.strictObject({
  base: network.describe("The network that is divided into subnets, such as 10.20.0.0/16."),
  size: z
    .int()
    .min(1)
    .max(29)
    .describe("The prefix length of each subnet, such as 24. All pools must have the same size."),
});

const swarm = z.strictObject({
  advertise: advertise
    .default("private")
    .describe(
      "The address that each node advertises to the other nodes: private, public, or the name of a network interface.",
    ),
  addressPools: z
    .array(addressPool)
    .default([])
    .describe(
      "The address pools from which overlay networks get their subnets. Default: Docker's 10.0.0.0/8 in subnets of /24, or in larger subnets for more than 126 nodes.",
    ),
  autolock: z
    .boolean()
    .optional()
    .describe(
      "Whether the swarm's keys are encrypted on the managers' disks. A restarted manager then needs the unlock key, which belt stores. Default: false in a new swarm; an existing swarm keeps its setting.",
    ),
  certExpiry: hours
    .optional()
    .describe(
      "How long the swarm certificate of a node is valid; at least 1h. Default: 2160h in a new swarm; an existing swarm keeps its setting.",
    ),
  dataPathPort: z
    .int()
    .min(1024)
    .max(49_151)
    .optional()
    .describe(
      "The UDP port for overlay traffic between nodes. It cannot be changed once the swarm exists. Default: 4789 in a new swarm; an existing swarm keeps its port.",
    ),
  dataPathAddr: advertise
    .optional()
    .describe(
      "The address that each node uses for overlay traffic: private, public, or the name of a network interface. A change applies only to nodes that join later. Default: the same as swarm.advertise.",
    ),
  taskHistory: z
    .int()
    .min(0)
    .max(1000)
    .optional()
    .describe(
      "How many tasks the swarm keeps for each replica of a service, including the running task. With 1, stopped tasks and their logs are not kept. Default: 5 in a new swarm; an existing swarm keeps its setting.",
    ),
  snapshotInterval: z
    .int()
    .min(1)
    .max(10_000_000)
    .optional()
    .describe(
      "How many Raft log entries the managers write between two snapshots. Default: 10000 in a new swarm; an existing swarm keeps its setting.",
    ),
});

const limits = z.strictObject({
  maxMachines: z.int().min(1).max(10_000).default(200).describe("The maximum number of machines in the cluster."),
  maxFailures: z
    .int()
    .min(1)
    .max(10_000)
    .default(3)
    .describe("After this many machines of a group have failed, belt stops creating the group's other machines."),
  maxHourlyPrice: z
    .number()
    .positive()
    .optional()
    .describe(
      "The maximum hourly price of all machines together, in the provider's currency. It has no effect on providers that publish no prices.",
    ),
});

const drain = z.strictObject({
  how: z
    .enum(["evacuate", "at-once"])
    .default("evacuate")
    .describe(
      "How tasks leave a node before the node is removed or restarted. evacuate starts the new tasks elsewhere before the old tasks stop; at-once stops them first, which is faster but can interrupt services.",
    ),
  localVolumes: z
    .enum(["keep", "move"])
    .default("keep")
    .describe(
      "What happens when a node is drained whose tasks use local volumes. keep refuses to move those tasks; move lets them start on another node with empty volumes. The data is never copied.",
    ),
});

const keepRule = z.string().regex(/^[1-9][0-9]{0,3}[hdw](?:,[1-9][0-9]{0,3}[hdw])*$/, {
  error: "must be a retention rule such as 7d,4w (daily backups for 7 days, weekly backups for 4 weeks)",
});

const volumeBackups = z
  .strictObject({
    to: z
      .string()
      .regex(
        /^(?:s3:\/\/[a-z0-9][a-z0-9.-]*(?:\/.*)?|sftp:\/\/\w[\w.-]*@(?:\w[\w.-]*|\[[0-9a-f:]+\])(?::\d+)?\/.+|(?![A-Za-z0-9]+:|~).+)$/,
        {
          error: "must be a folder, s3://bucket/folder or sftp://user@host/folder",
        },
      )
      .optional()
      .describe(
        "The restic repository: a folder where belt runs; s3://bucket/folder, with BELT_S3_ACCESS_KEY_ID and BELT_S3_SECRET_ACCESS_KEY; or sftp://user@host:port/folder, with the private key's text in BELT_SFTP_KEY. Default: the folder volumes in backup.to.",
      ),
    endpoint: z
      .string()
      .regex(/^https?:\/\/[^\s/@]+\/?$/, { error: "must be a URL without a path, such as https://s3.example.com" })
      .optional()
      .describe("The S3-compatible server, as the nodes reach it. Default: AWS_ENDPOINT_URL_S3, or else AWS."),
    hostKey: z
      .string()
      .regex(/^(?:ssh|ecdsa)-[\w-]+ AAAA[\w+/=]+(?: .*)?$/, {
        error: "must be a public key, such as ssh-ed25519 AAAA…",
      })
      .optional()
      .describe("The public host key of the SFTP server."),
    every: interval
      .optional()
      .describe("How often belt watch backs up all volumes; at least 10m. belt status warns when that is overdue."),
    verifyEvery: interval
      .optional()
      .describe(
        "How often belt watch runs belt volume verify; at least 10m. belt status warns when that has failed or is overdue.",
      ),
    keep: keepRule.optional().describe("Which backups of each volume are kept, as in backup.keep. Default: all."),
  })
  .refine(({ to, hostKey }) => !to?.startsWith("sftp://") || hostKey !== undefined, {
    path: ["to"],
    error: "needs the server's public key in backup.volumes.hostKey; ssh-keyscan prints it after the host's name",
  });

const backup = z.strictObject({
  to: z
    .string()
    .min(1)
    .describe("Where backups are stored: a folder, absolute or relative to the cluster file, or s3://bucket/folder."),
  every: interval
    .optional()
    .describe(
      "How often a backup is due; at least 10m. belt watch makes the backups, or the systemd timer from belt backup timer does. belt status warns when a backup is overdue.",
    ),
  keep: keepRule
    .optional()
    .describe(
      "Which backups are kept after a scheduled backup: 7d,4w keeps one a day for seven days and one a week for four weeks.",
    ),
  recipients: z
    .array(z.string().regex(/^age1[0-9a-z]+$/, { error: "must be an age recipient, which begins with age1" }))
    .default([])
    .describe(
      "The public keys, in the format of the age tool, that backups are encrypted for. Default: backups are encrypted with a passphrase.",
    ),
  volumes: volumeBackups
    .optional()
    .describe(
      "Where and how often the data in volumes is backed up. belt volume backup needs this, even if it is only volumes: {}.",
    ),
});

const size = z.string().min(1);
const image = z.string().min(1);

const override = z.strictObject({
  size: size.optional().describe("The size of these machines, instead of the group's size."),
  image: image.optional().describe("The image of these machines, instead of the group's image."),
  labels: labels.optional().describe("Node labels of these machines, in addition to the group's labels."),
});

const availability = z.enum(["active", "pause", "drain"]);

const host = z.strictObject({
  address: hostAddress.describe(
    "The host's SSH address: an IP address, a host name, or an alias from your own SSH configuration.",
  ),
  privateAddress: ipAddress
    .optional()
    .describe(
      "The IP address at which the other machines reach this host. Default: the address on which the host accepts belt's SSH connection.",
    ),
  user: userName
    .optional()
    .describe(
      "The user that belt logs in as on this host. Default: ssh.user, or else the user in your own SSH configuration.",
    ),
  port: z
    .int()
    .min(1)
    .max(65_535)
    .optional()
    .describe("The host's SSH port. Default: the port in your own SSH configuration."),
  labels: labels.optional().describe("Node labels of this host, in addition to the group's labels."),
  availability: availability
    .optional()
    .describe(
      "The availability of this host's swarm node, which decides whether it gets tasks. Default: the group's availability.",
    ),
  node: nodeId
    .optional()
    .describe(
      "The node ID of a host that is already in the swarm, so that belt does not join it again. belt adopt --swarm writes this key.",
    ),
});

const group = z.strictObject({
  role: z
    .enum(["manager", "worker", "none", "bare"])
    .describe(
      "The swarm role of the group's machines. With none, they get Docker Engine but stay out of the swarm until you run belt swarm join; with bare, they get no engine either.",
    ),
  machines: z
    .string()
    .optional()
    .describe(
      "The names of the group's machines, as a range such as node[1:10], or several ranges separated by spaces. An empty string means no machines. Every group needs either machines or hosts.",
    ),
  hosts: z
    .record(hostName, host)
    .optional()
    .describe(
      'The existing hosts of a group that uses the provider ssh, each under its machine name. A range lists several at once: node[1:3]: { address: "10.0.0.[11:13]" }.',
    ),
  provider: z.string().optional().describe("The provider of this group's machines. Default: the cluster's provider."),
  size: size
    .optional()
    .describe(
      "The size of each machine, as the provider names it. On the local provider, it is a resource limit such as 2gb or 2cpu-4gb.",
    ),
  image: image
    .optional()
    .describe(
      "The operating system image of the group's machines, written like the provider's image option. Default: the provider's image option.",
    ),
  zones: z
    .array(zone)
    .default([])
    .describe(
      "The zones over which the group's machines are spread, round-robin by machine number. Only for providers that have zones.",
    ),
  availability: availability
    .default("active")
    .describe(
      "The availability of the group's swarm nodes, which decides whether they get tasks. Use drain to keep tasks off managers.",
    ),
  labels: labels.default({}).describe("Labels put on each node, for placement constraints."),
  disks: disks
    .optional()
    .describe(
      "Data disks for each of the group's machines, by name. A disk outlives its machine, and the next machine of the same name gets it.",
    ),
  host: hostSettings
    .optional()
    .describe(
      "Operating system settings for this group's machines, in addition to those of the top-level host section.",
    ),
  rollout: rollout
    .optional()
    .describe("Rollout settings for this group. Each overrides the same key of the top-level rollout section."),
  extra: z
    .string()
    .optional()
    .describe(
      "The names of extra workers, as ranges. belt watch creates them while tasks are pending for lack of room, and removes them again; belt up neither creates nor removes them. Needs the watch section.",
    ),
  heal: heal
    .optional()
    .describe(
      "How far belt watch may go to repair this group's machines. off only sends alerts; restart starts and restarts machines, and recreates deleted machines; replace also destroys and recreates a manager or worker that stays down. Needs the watch section. Default: restart.",
    ),
  overrides: z
    .record(z.string(), override)
    .default({})
    .describe("Settings for some of the group's machines, each under a name or a range of names."),
});

/** The cluster file without the providers' blocks, which {@link parseSpec} reads with each plugin's schema. */
export const clusterFile = z.strictObject({
  version: z.literal(1).describe("The version of the file format: always 1."),
  name: label.describe("The cluster's name: at most 63 lowercase letters, digits and hyphens."),
  provider: z
    .string()
    .describe(
      "The provider that creates the machines, or ssh for existing hosts. A group can name another provider; belt provider ls lists them.",
    ),
  providers: z
    .record(label, z.string().min(1))
    .optional()
    .describe(
      "Third-party providers that are loaded from a path, by name. Each path leads to the main module or to a folder with a package.json, relative to the cluster file.",
    ),
  ssh: ssh.prefault({}).describe("How belt logs in to the machines."),
  engine: engine.prefault({}).describe("Docker Engine on the machines."),
  host: hostSettings
    .optional()
    .describe(
      "Kernel settings, packages, files and hooks for the machines. They apply to every machine that has Docker Engine.",
    ),
  swarm: swarm.prefault({}).describe("The swarm that the machines form."),
  firewall: firewall
    .optional()
    .describe(
      "Who may reach the machines from outside the cluster. Required on providers whose machines face the internet.",
    ),
  balancer: balancer
    .optional()
    .describe("A TCP load balancer in front of some groups: the cloud's own, or HAProxy on machines of the cluster."),
  dns: dns.optional().describe("DNS records that follow the balancer, a group or a machine."),
  hooks: hooks
    .optional()
    .describe(
      "Your own commands around a machine's time out of service, for balancers and monitors that belt does not know.",
    ),
  limits: limits.prefault({}).describe("Limits on the number, price and failures of machines."),
  drain: drain.prefault({}).describe("How nodes are drained before they are removed or restarted."),
  pinToData: z
    .boolean()
    .default(false)
    .describe(
      "Whether belt stack deploy pins each service that has one replica and a named volume, or a folder on a data disk, to the node with that data. While that node is down, the service waits instead of starting empty elsewhere.",
    ),
  rebalance: z
    .enum(["after-join"])
    .optional()
    .describe(
      "When belt spreads tasks evenly over the nodes by itself. With after-join, belt up and belt scale do what belt rebalance does once new nodes have joined. Default: never; tasks stay where they are.",
    ),
  rollout: rollout.optional().describe("The pace and timing of upgrades. Managers are always upgraded one at a time."),
  backup: backup.optional().describe("Where backups are stored, and how often they are made."),
  watch: watch
    .optional()
    .describe(
      "How belt watch repairs, scales and alerts. belt watch needs this section, even if it is only watch: {}. With it, commands store the applied cluster file in the swarm.",
    ),
  protect: z.boolean().default(false).describe("Whether `belt down` refuses to remove this cluster."),
  groups: z
    .record(label, group)
    .default({})
    .describe("The machines, in groups that share a role and settings. Each key is the name of a group."),
});

/** Keys that came after third-party providers could have their names. Where there is such a provider, the block is its options. */
export const yieldingKeys: readonly string[] = ["balancer", "dns", "hooks"];

/** The output of {@link clusterFile} for a valid file: with defaults, ranges still as written. */
export type ClusterFile = z.output<typeof clusterFile>;
