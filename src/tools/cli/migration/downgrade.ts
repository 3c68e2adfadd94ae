import { DowngradeRequestDowngradeAction } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Command } from "../command.ts";
import { type Call, onCluster } from "../connection/on-cluster.ts";
import { badArguments } from "../failure.ts";

export const validate: Command = {
  args: "VERSION",
  about: "check whether the cluster can go back to an etcd version",
  examples: ["3.5"],
  run: onCluster(async (call) => await downgrade(call, "VALIDATE", targetOf(call.args))),
};

export const enable: Command = {
  args: "VERSION",
  about: "start a downgrade to the previous minor version of etcd",
  examples: ["3.5"],
  run: onCluster(async (call) => await downgrade(call, "ENABLE", targetOf(call.args))),
};

/** Ignores arguments, as etcdctl does. */
export const cancel: Command = {
  about: "cancel the downgrade",
  examples: [""],
  run: onCluster((call) => downgrade(call, "CANCEL", "")),
};

function targetOf([version, ...more]: readonly string[]): string {
  if (version === undefined) throw badArguments("TARGET_VERSION not provided");
  if (more.length > 0) throw badArguments("too many arguments");
  if (version === "") throw badArguments("target version not provided");
  return version;
}

async function downgrade(
  { session, printer }: Call,
  step: keyof typeof DowngradeRequestDowngradeAction,
  version: string,
): Promise<void> {
  const request = { action: DowngradeRequestDowngradeAction[step], version };
  const connection = await session.connection;
  const response = await connection.call(rpcs.MaintenanceDowngrade, request, { isRepeatable: step === "VALIDATE" });
  printer.response(rpcs.MaintenanceDowngrade, response, {
    simple: () => [`Downgrade ${step.toLowerCase()} success, cluster version ${response.version}`],
  });
}
