import { quoteCommand } from "../../../util/process/shell.ts";
import { freeBridgeSubnet, isFree, usualBridgePools } from "../../plan/bridge-pools.ts";
import type { Gateway } from "../inspect/facts.ts";
import { type Fields, mustRunScript } from "../steps/script.ts";
import { changing, inspectingFirst, type Step } from "../steps/step.ts";
import { mtuOption } from "./daemon-json.ts";
import { destinationsOf, type EngineFit, type Fitted, mtusOf, setByUser, usualMtu } from "./engine-fit.ts";

/** The bridge through which containers in overlay networks reach everything else. */
export const gatewayName = "docker_gwbridge";

/**
 * The gateway bridge for an engine that is about to join a swarm; `undefined` if the one that it would make itself is right. That one
 * ignores every setting of the MTU, and takes the next network of the engine's pools.
 */
export function gatewayFor(context: Fitted, fields: Fields, fit: EngineFit | undefined): Gateway | undefined {
  const { engineSpec, facts } = context;
  const bridges = facts.network?.bridges ?? [];
  if (facts.swarmState || bridges.some(({ name }) => name === gatewayName)) return undefined;
  const destinations = destinationsOf(context);
  const taken = bridges.length > 0 ? bridges.map(({ network }) => network) : usualBridgePools.slice(0, 1);
  const next = usualBridgePools.find((pool) => !taken.includes(pool)) ?? "";
  const hasPools = fit?.pools !== undefined || setByUser(context, fields)("default-address-pools");
  const subnet = hasPools || isFree(next, destinations) ? undefined : freeBridgeSubnet(destinations, taken);
  const mtu = Number(engineSpec.daemon["mtu"]) || (fit ?? mtusOf(context)).bridgeMtu;
  return subnet === undefined && mtu === usualMtu ? undefined : { mtu, subnet };
}

/** The command that makes the gateway bridge, with the options that the engine would give it. */
export function gatewayCommand({ mtu, subnet }: Gateway): string {
  const options = [`name=${gatewayName}`, "enable_icc=false", "enable_ip_masquerade=true"];
  const all = [...options.map((option) => `com.docker.network.bridge.${option}`), `${mtuOption}=${mtu}`];
  const words = [...(subnet ? ["--subnet", subnet] : []), ...all.flatMap((option) => ["-o", option])];
  return quoteCommand(["docker", "network", "create", ...words, gatewayName]);
}

/** Makes the gateway bridge before the swarm does. It needs no restart of the engine. */
export const gatewayBridge: Step = inspectingFirst({
  phase: "configure",
  title: "Gateway bridge",
  isDue: ({ isNode, facts }) => isNode === true && facts.gateway !== undefined,
  look: async ({ facts: { gateway } }) => {
    if (!gateway) return { detail: gatewayName, changes: [] };
    const detail = `${gatewayName}${gateway.subnet ? ` in ${gateway.subnet}` : ""} with an MTU of ${gateway.mtu}`;
    const text = `export DOCKER_HOST=unix:///var/run/docker.sock
docker network inspect ${gatewayName} >/dev/null 2>&1 || ${gatewayCommand(gateway)}`;
    return changing(detail, [`create ${detail}`], async ({ connection }, signal) => {
      await mustRunScript(connection, { title: "create the gateway bridge", text }, signal);
    });
  },
});
