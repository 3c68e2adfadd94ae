/** Members that have the same cluster id, but not the same timeline. */

import { isSamePlace } from "../../../platform/network/address.ts";
import { type TimelineContent, timelineText } from "../../../server/datadir/timeline/timeline-text.ts";
import { isTimelineId } from "../../../server/peer/timeline-claim.ts";
import { healStep } from "../../../server/recovery/next-step.ts";
import type { Rule } from "../evidence.ts";
import { idIn } from "../look.ts";
import { idAt, isSuperseded } from "../survey.ts";
import { listed } from "../wording.ts";

export const differentTimelines: Rule = ({ survey, members }) => {
  const byMember = new Map<string, TimelineContent & { readonly claim: string; readonly isLed: boolean }>();
  const retired = survey.looks.filter(isSuperseded).map(idAt);
  let isReported = false;
  for (const { metrics } of members) {
    const keys = metrics?.series("quorate_history_keys") ?? [];
    for (const { labels, value: revision } of metrics?.series("quorate_history_revision") ?? []) {
      const { member = "", history: claim = "", origin = "", since = "" } = labels;
      if (retired.includes(member)) continue;
      const isOwn = member === idIn(metrics);
      isReported ||= !isOwn;
      if (!isOwn && byMember.has(member)) continue;
      byMember.set(member, {
        claim,
        history: isTimelineId(claim) ? { id: claim, origin, since } : undefined,
        revision,
        keys: keys.find((each) => each.labels["member"] === member)?.value,
        isLed: isOwn && metrics?.get("etcd_server_has_leader") === 1,
      });
    }
  }
  const newestFirst = [...byMember].sort(([, a], [, b]) => (b.revision ?? 0) - (a.revision ?? 0));
  // A member without an id may be about to learn it, unless a member reports the difference.
  const claims = [...new Set(newestFirst.map(([, { claim }]) => claim))].filter(
    (claim) => isReported || isTimelineId(claim),
  );
  if (claims.length < 2) return [];
  // A process with an old directory has its old id, and answers at the address of the member that has replaced it.
  const answersAt = (id: string, url: string): boolean =>
    survey.looks.some((look) => (look.strangerId ?? idAt(look)) === id && isSamePlace(look.url, url));
  const nameOf = (id: string): string => {
    const replaced = members.find(({ vitals, clientUrls }) => !vitals && clientUrls.some((url) => answersAt(id, url)));
    return (members.find((member) => member.id === id) ?? replaced)?.name ?? id;
  };
  const sides = claims.map((claim) => {
    const side = newestFirst.filter(([, each]) => each.claim === claim);
    const names = [...new Set(side.map(([id]) => nameOf(id)))].sort();
    const isLed = side.some(([, each]) => each.isLed);
    const [content] = side.map(([, each]) => timelineText(each));
    const text = `${listed(names)} ${names.length === 1 ? "has" : "have"} ${content}${isLed ? ", which serves clients" : ""}.`;
    return { text, leftOut: isLed ? [] : names };
  });
  return {
    kind: "different-histories",
    severity: "critical",
    title: `The members have ${claims.length} different timelines`,
    meaning: `${sides.map(({ text }) => text).join(" ")} The cluster was bootstrapped again on empty disks, restored or forced. Members of different timelines exchange no data.`,
    ifIgnored: "Clients do not see the data of a timeline without a majority, and its members may have the only copy.",
    nextStep:
      "Choose one timeline, and stop the members of the other one. If the chosen members then find no leader, restart them.",
    laterSteps: [
      { text: "When the chosen members have a leader, heal each stopped member.", step: healStep("that member") },
    ],
    manual: "disaster-recovery.md#choose-a-timeline",
    members: sides.flatMap(({ leftOut }) => leftOut),
  };
};
