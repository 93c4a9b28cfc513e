import { expect, it } from "vitest";
import { priceText } from "./offer.ts";

const balancer = { name: "balancer" };

it("a price that the provider does not tell is unknown, not 0", () => {
  expect(priceText([])).toMatch(/^unknown/);
  expect(priceText([{ currency: "USD", hourly: 0, unknown: [], resources: [balancer] }])).toMatch(/^unknown/);
});

it("a sum names what it lacks", () => {
  const resources = [balancer, { name: "disks", hourly: 0.01 }];
  expect(priceText([{ currency: "EUR", hourly: 0.03, unknown: ["mg1"], resources }])).toBe(
    "0.03 EUR an hour, plus the unknown price of mg1, balancer.",
  );
});
