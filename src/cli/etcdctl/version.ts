import { ETCD_API_VERSION, QUORATE_COMMIT, QUORATE_VERSION } from "../../platform/version.ts";
import type { Action } from "./command.ts";

export const version: Action = async ({ program, deps }) => {
  const api = ETCD_API_VERSION.split(".").slice(0, 2).join(".");
  // Scripts that call etcdctl compare the version of etcd.
  if (program === "quorate") deps.out(`quorate version: ${QUORATE_VERSION}\nAPI version: ${api}\n`);
  else deps.out(`${program} version: ${ETCD_API_VERSION}\nAPI version: ${api}\nQuorate version: ${QUORATE_VERSION}\n`);
  deps.out(`Git SHA: ${QUORATE_COMMIT}\n`);
};
