/** Whether the founders of --join found an empty cluster or restore their archive. */

import type { Config } from "../../../config/config.ts";
import { asFounder, foundingOf } from "../../../datadir/start/founding.ts";
import type { ArchiveFinding, JoinSurvey } from "../joining/messages.ts";
import { isAt, presencesIn } from "../joining/presences.ts";
import type { Action } from "./actions.ts";

/** All founders are empty. If their archive has data, only the first one restores it, so they cannot restore different moments. */
export function withEmptyFounders(config: Config, { own, answers }: JoinSurvey): Action {
  const founders = [own, ...presencesIn(answers).filter((other) => isAt(other, own.founders))];
  const having = (finding: ArchiveFinding) => own.archive && founders.find(({ archive }) => archive === finding);
  const [user, unsure] = [having("used"), having("unknown")];
  const wait = (why: string): Action => ({
    kind: "readArchive",
    state: "waiting",
    reason: `all founders are empty, ${why}`,
  });
  if (user === undefined) {
    if (unsure !== undefined) return wait(`and ${unsure.name} has not read the archive yet`);
    if (config.archive?.isReadOnly) return wait("and so is the archive that they are to restore: check --archive");
    return { kind: "found", start: foundingOf(asFounder(config)) };
  }
  if (!config.archive?.restores) {
    return wait(
      `but the archive of ${user.name} has data: start all with --archive-restore, use \`quorate restore\`, or choose ` +
        "another --archive for an empty cluster",
    );
  }
  if (own.archived !== undefined) {
    if (unsure !== undefined) return wait(`and ${unsure.name} has not read the archive yet`);
    const other = founders.find(({ archived = own.archived }) => archived !== own.archived);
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
