import { must } from "../../../../raft/assert.ts";
import { ETCD_RELEASES } from "../../../api/versions.ts";
import { ETCD_API_VERSION, QUORATE_COMMIT, QUORATE_VERSION } from "../../../platform/version.ts";
import type { Command } from "../command.ts";
import { onCluster } from "../connection/on-cluster.ts";

export const version: Command = {
  about: "print the version",
  examples: [""],
  run: onCluster(async ({ program, deps }) => {
    // Scripts choose columns by the version. The output is that of etcdctl 3.5, and of etcdutl 3.6.
    const release = program === "etcdctl" ? must(ETCD_RELEASES.get("3.5"), "etcd 3.5") : ETCD_API_VERSION;
    const api = release.split(".").slice(0, 2).join(".");
    if (program === "quorate") deps.out(`quorate version: ${QUORATE_VERSION}\nAPI version: ${api}\n`);
    else deps.out(`${program} version: ${release}\nAPI version: ${api}\nQuorate version: ${QUORATE_VERSION}\n`);
    deps.out(`Git SHA: ${QUORATE_COMMIT}\n`);
  }),
};
