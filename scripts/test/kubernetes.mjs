/** Installs the packages, which test/kubernetes/main.ts needs, and starts it. */
import { ensure, load } from "../ensure.mjs";

ensure();
await load("test/kubernetes/main.ts");
