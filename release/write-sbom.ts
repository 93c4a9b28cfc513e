/** Prints what the npm package consists of. npm cannot tell: to it, the libraries inside are tools of the build like any other. */
import { bundle } from "./bundle.ts";
import { sbomOf } from "./sbom.ts";

process.stdout.write(await sbomOf((await bundle({ withLibrary: true })).inside));
