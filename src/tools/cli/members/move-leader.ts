import { rpcs } from "../../../../proto/generated/services.ts";
import { hexId } from "../../../api/ids.ts";
import type { Command } from "../command.ts";
import { onCluster } from "../connection/on-cluster.ts";
import { badArguments, onlyArgument, requestMessage } from "../failure.ts";
import { withMember } from "./member-argument.ts";

export const moveLeader: Command = {
  args: "NAME|ID",
  about: "make another member the leader",
  notes: [
    "--endpoints must include the current leader.",
    "A move to a member with a lower --leader-priority holds for ten minutes.",
  ],
  examples: ["m2"],
  run: onCluster(async ({ args, session, printer, deps }) => {
    const text = onlyArgument(args, "move-leader command needs 1 argument");
    const addresses = await session.addresses;
    for (const address of addresses) {
      const { connection, endpoint } = await session.openMember(address);
      const { leader, header } = await connection.callAt(endpoint, rpcs.MaintenanceStatus, {});
      if (leader !== header?.memberId) continue;
      const members = () => connection.callAt(endpoint, rpcs.ClusterMemberList, { linearizable: true });
      return await withMember(text, members, async (targetID) => {
        const response = await connection.callAt(endpoint, rpcs.MaintenanceMoveLeader, { targetID });
        printer.response(rpcs.MaintenanceMoveLeader, response, {
          simple: () => [`Leadership transferred from ${hexId(leader)} to ${hexId(targetID)}`],
        });
        const { priorityNote } = await import("./leader-priority.ts");
        // The move has succeeded, so the exit code stays 0.
        const note = await connection.callAt(endpoint, rpcs.ClusterMemberList, {}).then(
          (list) => priorityNote(session, list.members, targetID),
          (error: unknown) => `The priorities of the members could not be read: ${requestMessage(error)}`,
        );
        if (note !== undefined) deps.err(`${note}\n`);
      });
    }
    throw badArguments(`no leader endpoint given at [${addresses.join(" ")}]`);
  }),
};
