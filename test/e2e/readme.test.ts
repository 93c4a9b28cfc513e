import { describePage } from "../support/pages.ts";

await describePage({
  file: "README.md",
  instead: {
    "./install && ./belt up --yes": "belt up --yes", // installing would replace the running tests' own packages
    "./belt down laptop --yes": "belt down quickstart --yes", // as root; laptop.test.ts is the ordinary user
    "./install && npm test": "true", // this very run
  },
});
