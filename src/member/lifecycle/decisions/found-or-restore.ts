/** Whether the founders of --join found an empty cluster or restore their archive. */

import type { Config } from "../../../config/config.ts";
import { asFounder, asOnlyFounder, foundingOf } from "../../../datadir/start/founding.ts";
import type { ArchiveFinding, JoinSurvey } from "../joining/messages.ts";
import { isAt, presencesIn } from "../joining/presences.ts";
import type { Action } from "./actions.ts";

/**
 * All founders are empty. If their archive has data, only the first voter restores it, so they cannot restore different moments.
 * If some have --replica, the first voter also founds alone, because --join alone does not say which members vote.
 */
export function withEmptyFounders(config: Config, { own, answers }: JoinSurvey): Action {
  const founders = [own, ...presencesIn(answers).filter((other) => isAt(other, own.founders))];
  const replicas = founders.filter(({ application }) => application?.asReplica);
  const first = own.founders.filter((url) => !replicas.some((replica) => isAt(replica, [url]))).slice(0, 1);
  const voters = founders.filter((founder) => !replicas.includes(founder));
  const having = (finding: ArchiveFinding) => own.archive && voters.find(({ archive }) => archive === finding);
  const [user, unsure] = [having("used"), having("unknown")];
  const wait = (why: string): Action => ({
    kind: "readArchive",
    state: "waiting",
    reason: `all founders are empty, ${why}`,
  });
  if (user === undefined) {
    if (unsure !== undefined) return wait(`and ${unsure.name} has not read the archive yet`);
    if (config.archive?.isReadOnly) return wait("and so is the archive that they are to restore: check --archive");
    if (replicas.length === 0) return { kind: "found", start: foundingOf(asFounder(config)) };
    if (!isAt(own, first)) return wait(`and ${first} founds the cluster`);
    return { kind: "found", start: foundingOf(asOnlyFounder(config)) };
  }
  if (!config.archive?.restores) {
    return wait(
      `but the archive of ${user.name} has data: start all with --archive-restore, use \`quorate restore\`, or choose ` +
        "another --archive for an empty cluster",
    );
  }
  if (own.archived !== undefined) {
    if (unsure !== undefined) return wait(`and ${unsure.name} has not read the archive yet`);
    const other = voters.find(({ archived = own.archived }) => archived !== own.archived);
    if (other !== undefined) {
      return wait(
        `but ${own.name} sees ${own.archived}, and ${other.name} sees ${other.archived}: give all of them the newest ` +
          "archive. If another cluster is writing to it, add --archive-read-only",
      );
    }
  }
  if (!isAt(own, first)) return wait(`and ${first} restores the archive`);
  return user === own ? { kind: "restore" } : wait(`but only the archive of ${user.name} has data`);
}
