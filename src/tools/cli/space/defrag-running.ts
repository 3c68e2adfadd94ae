import { rpcs } from "../../../../proto/generated/services.ts";
import type { Action } from "../connection/on-cluster.ts";
import { CommandFailure, exitCodeAfter, requestMessage } from "../failure.ts";
import { durationText } from "../terminal/go-text.ts";

export const defragRunning: Action = async ({ session, deps }) => {
  let exitCode = 0;
  for (const address of await session.memberAddresses()) {
    const { connection, endpoint } = await session.openMember(address);
    const start = process.hrtime.bigint();
    const took = (): string => durationText(process.hrtime.bigint() - start);
    try {
      await connection.callAt(endpoint, rpcs.MaintenanceDefragment, {});
      deps.out(`Finished defragmenting etcd member[${address}]\n`);
    } catch (error) {
      exitCode = exitCodeAfter(error);
      deps.err(`Failed to defragment etcd member[${address}] (${requestMessage(error)}) after ${took()}\n`);
    }
  }
  if (exitCode !== 0) throw new CommandFailure(exitCode, "");
};
