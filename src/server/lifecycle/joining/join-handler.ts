import { ApiError } from "../../../api/errors.ts";
import { hexId } from "../../../api/ids.ts";
import { memberUrls } from "../../../api/member-urls.ts";
import { TOO_OLD } from "../../../platform/version.ts";
import type { Membership } from "../../member/cluster/membership.ts";
import { timely } from "../../member/cluster/repetition.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { whoPreventsReplicas } from "../sites/replica-support.ts";
import { returnsToStandby } from "../sites/returning-initial-member.ts";
import type { Channel } from "./channel.ts";
import { decideRecord } from "./member-records.ts";
import { idOf, isPresence, type MemberRecord, NoReply, type Presence, type Verdict, type View } from "./messages.ts";
import { hasUrls, isSameCluster, isTooOld, presencesIn } from "./presences.ts";

const MAX_APPLICANTS = 16;

/** What the parts of the autopilot share. */
export interface JoinContext {
  readonly replicator: Replicator;
  readonly membership: Membership;
  readonly channel: Channel;
  readonly ownView: () => View;
}

/** Changes the member list for a process that is new, has lost its data, or has a new address. `serving` has the names in progress. */
export async function handleJoin(context: JoinContext, serving: Set<string>, claimed: Presence): Promise<Verdict> {
  const { name } = context.replicator.config;
  if (serving.has(claimed.name) || serving.size >= MAX_APPLICANTS) {
    return { refusal: `${name} is busy with an earlier request` };
  }
  serving.add(claimed.name);
  try {
    const answers = [...(await context.channel.survey(claimed.urls))];
    const reached = answers.filter(([, each]) => isPresence(each) && each.processId === claimed.processId);
    const applicant = reached[0]?.[1];
    const reachedAt = reached.map(([url]) => url);
    if (isPresence(applicant)) return await admit(context, applicant, reachedAt);
    const failures = answers.map(
      ([url, why]) => `${url} ${why instanceof NoReply ? why.text : `leads to ${why.name}`}`,
    );
    return { refusal: `${name} must reach it at its --initial-advertise-peer-urls, but ${failures.join("; ")}` };
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return { refusal: `${name} could not change the member list (${error.message})` };
  } finally {
    serving.delete(claimed.name);
  }
}

async function admit(context: JoinContext, applicant: Presence, reachedAt: string[]): Promise<Verdict> {
  const { replicator, membership, channel, ownView } = context;
  const { name, view, application } = applicant;
  if (application === undefined) return { refusal: "it asks for no record" };
  if (view !== undefined && !isSameCluster(view, ownView())) return { refusal: "it belongs to another cluster" };
  const urls = memberUrls(applicant.urls);
  const former = ownView().records.find((record) =>
    application.memberId === undefined ? record.name === name : record.id === application.memberId,
  );
  const answers = await channel.survey(former === undefined || hasUrls(former, urls) ? [] : former.urls);
  const isHeld = presencesIn(answers).some(
    (each) => each.name === former?.name && each.processId !== applicant.processId,
  );
  // If most members have moved, they can commit their new addresses only after they have found each other.
  if (view !== undefined && former !== undefined && !isHeld) replicator.reroute(idOf(former.id), urls);
  const joinsAsReplica =
    !membership.isAwaited(urls) && (application.asReplica || (await returnsToStandby(channel, ownView(), applicant)));
  if (joinsAsReplica === undefined)
    return { refusal: `${replicator.config.name} reaches too few voters to tell whether ${name} returns as a replica` };
  await replicator.reads.barrier(timely(replicator));
  const wanted = { ...application, asReplica: joinsAsReplica };
  const change = decideRecord(ownView().records, applicant, wanted, membership.maxLearners);
  if (change.kind === "refuse") return { refusal: change.reason };
  if (isTooOld(applicant)) return { refusal: `${name} ${TOO_OLD}` };
  const asReplica = change.kind === "add" ? joinsAsReplica : change.record.role === "replica";
  const role = asReplica ? "replica" : "learner";
  const refusal = asReplica && change.kind === "add" ? await whoPreventsReplicas(context) : undefined;
  if (refusal !== undefined) return { refusal };
  if (change.kind === "keep") return { recordId: change.record.id };
  if (change.kind !== "add") {
    const record = change.kind === "vacate" ? (former ?? change.record) : change.record;
    const isConnected = view === undefined && replicator.transport.activeSince(idOf(record.id)) !== undefined;
    if (isHeld || isConnected || record.id !== former?.id) {
      return { refusal: `another process is the member ${record.name}, at ${record.urls.join()}` };
    }
    if (change.kind === "vacate") return await vacate(context, change.record, reachedAt);
    const fields = { name, "peer-id": record.id, "former-urls": record.urls, "peer-urls": urls };
    if (change.kind === "move") {
      await membership.update(idOf(record.id), urls, timely(replicator));
      replicator.log.info(fields, "a member has a new address");
      return { recordId: record.id };
    }
    // A member that has been removed counts for the birth as if it had been a voter.
    if (membership.isAwaited(record.urls))
      return { refusal: `the recovered cluster waits for ${name} at ${record.urls.join()}` };
    await membership.remove(idOf(record.id), timely(replicator));
    replicator.log.warn(fields, "removed a member whose name an empty one at another address has taken");
  }
  return { recordId: hexId(await membership.admit(name, urls, role, timely(replicator))) };
}

/** A record needs a URL, so it keeps one that leads nowhere until its member tells the new address. */
export const vacatedUrl = (id: string): string => `unix://moved-${id}:0`;

/** The applicant asks again. */
async function vacate({ replicator, membership }: JoinContext, { id, name, urls }: MemberRecord, taken: string[]) {
  const rest = urls.filter((url) => !taken.includes(url));
  if (rest.length === urls.length)
    return { refusal: `one of its peer URLs is that of ${name}, and does not lead to it` };
  await membership.update(idOf(id), rest.length > 0 ? rest : [vacatedUrl(id)], timely(replicator));
  replicator.log.warn({ name, "peer-id": id, "former-urls": urls }, "another member has taken the address of a member");
  return { refusal: `its peer URL was that of ${name} until now` };
}
