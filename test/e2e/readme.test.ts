import { describePage } from "../support/pages.ts";

await describePage({
  file: "README.md",
  instead: {
    "./install && ./belt up --yes": "belt up --yes", // installing would replace the running tests' own packages
    "./install && npm test": "true", // this very run
  },
});
