/** The package's `postpack` script. It undoes the change that `prepack` has made to the README. */
import { load, root } from "../ensure.mjs";

const { restoreReadme } = await load("scripts/manual/npm-readme.ts");
restoreReadme(root);
