/** The start of every tier of tests: installs the packages, so that main.ts can run. */
import { ensurePackages, load } from "../ensure.mjs";

ensurePackages();
await load("scripts/test/main.ts");
