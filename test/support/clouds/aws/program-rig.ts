import { keyIn, paperMachines } from "../paper-machines.ts";
import { openProgramBeside, type ProgramBeside } from "../program-beside.ts";
import { elasticOf } from "./addresses.ts";
import { type AwsFakeOptions, endpointsOf, type FakeAws, goodKeys, startAws } from "./fake-aws.ts";

/** The whole program in this process, on virtual time, and a cloud with nothing behind its machines. */
export type ProgramRig = ProgramBeside<FakeAws>;

/** What a test says about the rig: the cluster file from its groups on, and the account. */
export interface ProgramRigOptions extends Partial<Omit<AwsFakeOptions, "clock">> {
  readonly text: string;
  /** Whether the machines answer now; always by default. */
  readonly answers?: () => boolean;
}

/** Opens the rig with a cluster `shop`. */
export async function openProgramRig({
  text,
  answers = () => true,
  ...account
}: ProgramRigOptions): Promise<ProgramRig> {
  return await openProgramBeside(async (clock) => {
    const cloud = await startAws({ clock, ...account });
    const env = {
      AWS_ACCESS_KEY_ID: goodKeys.id,
      AWS_SECRET_ACCESS_KEY: goodKeys.secret,
      AWS_REGION: "us-east-1",
      ...endpointsOf(cloud),
    };
    const connect = paperMachines(
      keyIn(() => [...cloud.account.instances.values()].flatMap(({ userData }) => userData ?? [])),
      (address) => {
        cloud.account.agenda.catchUp();
        return answers() ? instanceAt(cloud, address) : undefined;
      },
    );
    return { cloud, provider: "aws", text, env, connect };
  });
}

/** The id of the instance that has a public address now. */
function instanceAt({ account }: FakeAws, address: string): string | undefined {
  const addressOf = (id: string) => elasticOf(account, id)?.publicIp ?? account.hosts.addresses(id)?.publicAddress;
  return account.instances
    .keys()
    .find((id) => [addressOf(id), account.hosts.addresses(id)?.privateAddress].includes(address));
}
