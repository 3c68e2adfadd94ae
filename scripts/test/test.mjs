/** `npm test`, `.ci/run` and `npm run test:all`: installs the packages and builds, so that main.ts can run. */
import { ensure, load } from "../ensure.mjs";

ensure();
await load("scripts/test/main.ts");
