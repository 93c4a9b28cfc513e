import { expect, it } from "vitest";
import { readdressed } from "../../../../src/core/hosts/engine/configuration.ts";
import { bareHost } from "../../../support/step-context.ts";

const present = () => ({
  advertiseAddress: "10.0.0.5",
  dataPathAddress: "10.0.0.5",
  listenAddress: "10.0.0.5:2377",
});

function next(known: object): unknown {
  const swarmAddressFile = { file: "/data/swarm/docker-state.json", text: JSON.stringify(known) };
  const place = readdressed({ ...bareHost, swarmAddressFile }, "10.0.0.9", present);
  return place && JSON.parse(place.text);
}

const others = { RemoteAddr: "10.0.0.9:2377", DefaultAddressPool: null, SubnetSize: 0, JoinInProgress: false };

it("gives an engine the present addresses of its host, and leaves all else in its file as it is", () => {
  const joined = {
    LocalAddr: "",
    ListenAddr: "10.0.0.9:2377",
    AdvertiseAddr: "10.0.0.9:2377",
    DataPathAddr: "10.0.0.9",
  };
  expect(next({ ...joined, ...others })).toEqual({
    LocalAddr: "",
    ListenAddr: "10.0.0.5:2377",
    AdvertiseAddr: "10.0.0.5:2377",
    DataPathAddr: "10.0.0.5",
    ...others,
  });
  const byHand = {
    LocalAddr: "10.0.0.9",
    ListenAddr: "0.0.0.0:2377",
    AdvertiseAddr: "10.0.0.9:2377",
    DataPathAddr: "",
  };
  expect(next({ ...byHand, ...others })).toEqual({
    LocalAddr: "10.0.0.5",
    ListenAddr: "0.0.0.0:2377",
    AdvertiseAddr: "10.0.0.5:2377",
    DataPathAddr: "",
    ...others,
  });
});

it.each([
  ["that is where it was", { ListenAddr: "0.0.0.0:2377", AdvertiseAddr: "10.0.0.5:2377", DataPathAddr: "10.0.0.5" }],
  ["that names no address", {}],
  ["behind NAT", { ListenAddr: "0.0.0.0:2377", AdvertiseAddr: "203.0.113.7:2377", DataPathAddr: "" }],
])("changes nothing for a host %s", (_, known) => {
  expect(next({ ...known, ...others })).toBeUndefined();
  expect(readdressed(bareHost, "10.0.0.9", present)).toBeUndefined();
});
