/** Whether the initial members of --join bootstrap an empty cluster or restore their archive. */

import type { Config } from "../../config/config.ts";
import { asInitialMember, initialStartOf } from "../../datadir/start/initial-members.ts";
import type { ArchiveFinding, JoinSurvey } from "../joining/messages.ts";
import { isAt, presencesIn } from "../joining/presences.ts";
import type { Action } from "./actions.ts";

/** All initial members are empty. If their archive has data, only the first one restores it, so they cannot restore different points in time. */
export function withEmptyInitialMembers(config: Config, { own, answers }: JoinSurvey): Action {
  const initialMembers = [own, ...presencesIn(answers).filter((other) => isAt(other, own.founders))];
  const having = (finding: ArchiveFinding) => own.archive && initialMembers.find(({ archive }) => archive === finding);
  const [user, unsure] = [having("used"), having("unknown")];
  const wait = (why: string): Action => ({
    kind: "readArchive",
    state: "waiting",
    reason: `all initial members are empty, ${why}`,
  });
  if (user === undefined) {
    if (unsure !== undefined) return wait(`and ${unsure.name} has not read the archive yet`);
    if (config.archive?.isReadOnly) return wait("and so is the archive that they are to restore: check --archive");
    return { kind: "bootstrap", start: initialStartOf(asInitialMember(config)) };
  }
  if (!config.archive?.restores) {
    return wait(
      `but the archive of ${user.name} has data: start all with --archive-restore, use \`quorate restore\`, or choose ` +
        "another --archive for an empty cluster",
    );
  }
  if (own.archived !== undefined) {
    if (unsure !== undefined) return wait(`and ${unsure.name} has not read the archive yet`);
    const other = initialMembers.find(({ archived = own.archived }) => archived !== own.archived);
    if (other !== undefined) {
      return wait(
        `but ${own.name} sees ${own.archived}, and ${other.name} sees ${other.archived}: give all of them the newest ` +
          "archive. If another cluster is writing to it, add --archive-read-only",
      );
    }
  }
  if (!isAt(own, own.founders.slice(0, 1))) return wait(`and ${own.founders[0]} restores the archive`);
  return user === own ? { kind: "restore" } : wait(`but only the archive of ${user.name} has data`);
}
