import type { Account } from "../account.ts";
import { handOver, variables } from "./api/login.ts";

/** The variables with which the APIs are used. None is required, because `clouds.yaml` can have everything. */
export const account: Account = { what: "OpenStack", credentials: [], settings: variables, handOver };

/** OpenStack has no finer permissions than a project's roles, unless its operator has made some. */
export const policy = `# The role member in one project; belt needs no administrator.
# An application credential has that role without your password, and can be revoked alone:
openstack application credential create belt --role member
# Put its id and secret into OS_APPLICATION_CREDENTIAL_ID and OS_APPLICATION_CREDENTIAL_SECRET, beside OS_AUTH_URL.
`;
