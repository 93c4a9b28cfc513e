import { expect, test } from "vitest";
import type { Clients } from "../../support/clouds/aws/clients.ts";

/** A server that plays AWS, with a new account. */
export interface AwsServer extends Clients, AsyncDisposable {
  /** The fake must answer as AWS does. moto must deviate exactly where the contract says so. */
  readonly kind: "fake" | "moto";
  /** An image of Ubuntu 24.04 for x86_64, from Canonical. */
  readonly imageId: string;
  /** Adds a hosted zone, and resolves with its id. */
  addZone(name: string, isPrivate?: boolean): Promise<string>;
  /** Lets all that has begun come to its end. */
  settle(): Promise<void>;
}

/** A server in one test. */
export interface Aws extends AwsServer {
  /** What is expected where moto differs from AWS. */
  either<T>(expected: { readonly aws: T; readonly moto: T }): T;
  /** Expects a call to fail with this code; at moto with another one, or to be {@link accepted}, if that is given. */
  refuses(call: Promise<unknown>, code: string, deviation?: { readonly moto: string }): Promise<void>;
  /** Expects a call to succeed, which moto fails with this code. */
  accepts(call: Promise<unknown>, deviation: { readonly moto: string }): Promise<void>;
}

/** Declares a test of the contract. */
export type It = (title: string, body: (aws: Aws) => Promise<void>) => void;

/** In place of an error's code, for a call that succeeds. */
export const accepted = "accepted";
/** In place of an error's code, for a call that breaks the server. */
export const crash = "status 500";

/** Tests that each have a new account. */
export function testsOn(open: () => Promise<AwsServer>): It {
  return (title, body) =>
    test(title, async () => {
      await using server = await open();
      const either: Aws["either"] = ({ aws, moto }) => (server.kind === "moto" ? moto : aws);
      const refuses: Aws["refuses"] = async (call, code, { moto } = { moto: code }) => {
        const { answer, message } = await call.then(() => ({ answer: accepted, message: "" }), refusalIn);
        expect.soft(answer, message).toBe(either({ aws: code, moto }));
      };
      await body({ ...server, either, refuses, accepts: (call, deviation) => refuses(call, accepted, deviation) });
    });
}

/** The only item of a list. */
export function only<T>(items: readonly T[] | undefined): T {
  expect(items).toHaveLength(1);
  return items?.[0] as T;
}

/** The part of an input that filters a list. */
export function where(filters: Readonly<Record<string, string | undefined>>) {
  return { Filters: Object.entries(filters).map(([Name, value = ""]) => ({ Name, Values: [value] })) };
}

/** The tags that {@link tagged} gives, and the filter for them. */
export const ownTags = [{ Key: "belt:cluster-id", Value: "c1" }];
export const own = where({ "tag:belt:cluster-id": "c1" });

/** The part of an input that tags what the call creates. */
export function tagged<const T extends string>(...kinds: readonly T[]) {
  return { TagSpecifications: kinds.map((ResourceType) => ({ ResourceType, Tags: ownTags })) };
}

/** belt takes the name of the SDK's error for the code. */
function refusalIn({ name, message, $metadata }: Error & { $metadata?: { httpStatusCode?: number } }) {
  return { answer: $metadata?.httpStatusCode === 500 ? crash : name, message };
}
