import { run } from "../../support/etcdctl.ts";
import { testTutorial } from "./tutorial.ts";

// As in the tutorial: etcdctl lease grant 10 --write-out=json | jq .ID
testTutorial("etcdctl", async (json) => (await run("jq", ["-n", "--argjson", "lease", json, "$lease.ID"])).stdout);
