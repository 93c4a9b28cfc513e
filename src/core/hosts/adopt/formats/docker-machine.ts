import type { Account } from "../account.ts";
import { checkCount } from "../limits.ts";
import { type Found, mapOf, mentionsInRow } from "../mentions.ts";

/** Whether a document is a machine's `config.json`, which `docker-machine inspect` prints too. */
export function isMachineConfig(document: unknown): boolean {
  const config = mapOf(document);
  return "Driver" in config && ("DriverName" in config || "ConfigVersion" in config);
}

/** One host for each machine. The drivers' other addresses, such as those of a cloud's API, are no hosts. */
export function readMachineConfigs(configs: readonly unknown[], account: Account): Found {
  checkCount(account.name, configs.length);
  const mentions = configs.map(mapOf).flatMap((config) => {
    const [driver, options] = [mapOf(config["Driver"]), mapOf(config["HostOptions"])];
    const name = config["Name"] ?? driver["MachineName"];
    const row = `${name}/config.json`;
    if (!driver["IPAddress"]) {
      account.leftOut.add(`${row} (no address)`);
      return [];
    }
    const labels = mapOf(options["EngineOptions"])["Labels"];
    if (Array.isArray(labels) && labels.length > 0) account.unused.add("EngineOptions.Labels");
    const fields = {
      name,
      address: driver["IPAddress"],
      PrivateIPAddress: driver["PrivateIPAddress"],
      user: driver["SSHUser"],
      // VirtualBox's is a port on the user's own host, which is forwarded to the machine.
      port: config["DriverName"] === "virtualbox" ? undefined : driver["SSHPort"],
      keyPath: driver["SSHKeyPath"],
      master: mapOf(options["SwarmOptions"])["Master"] === true || driver["SwarmMaster"] === true,
    };
    return mentionsInRow(fields, row, account);
  });
  return { mentions };
}
