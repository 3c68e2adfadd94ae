/** `npm start`: runs a cluster of Quorate members in the foreground. See scripts/cluster/cluster.ts. */
import { ensure } from "../ensure.mjs";

ensure();
const { runCluster } = await import("../../dist/scripts/cluster/cluster.js");
process.exitCode = await runCluster(process.argv.slice(2));
