export {
  type AskedMachine,
  type Conformance,
  type ContextOptions,
  machineRequest,
  providerConformance,
  providerContext,
} from "./conformance.ts";
export type { CaseResult, ConformanceCase } from "./conformance-case.ts";
export type { ExistingParts, ProviderSubject } from "./subject.ts";
