import "../src/util/names.ts";

// The package's declarations are built without this file.
declare module "../src/util/names.ts" {
  interface NameChecks {
    readonly distinct: true;
  }
}
