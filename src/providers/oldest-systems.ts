/** The oldest release of each distribution on which belt installs an engine, by its ID in /etc/os-release. */
export const oldestSystems = { debian: "12", ubuntu: "22.04" } as const;
