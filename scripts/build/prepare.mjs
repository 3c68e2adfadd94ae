/**
 * npm runs this after `npm install` and `npm ci` in a clone, and for an installation from a git URL. It builds only if the
 * devDependencies are installed, because `npm ci --omit=dev` must not fail.
 *
 * It is the script `postprepare`, because npm warns users of a packed file that has `prepare`, although it does not run it.
 */
import { build, canBuild, say } from "../ensure.mjs";
import { writePackageTypes } from "./types.mjs";

if (canBuild()) {
  build();
  writePackageTypes();
} else say("not built, because the devDependencies are not installed: to build, run `npm ci && npm run build`");
