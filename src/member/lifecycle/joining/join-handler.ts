import { limitsOf, PATIENT } from "../../../api/call-limits.ts";
import { ApiError } from "../../../api/errors.ts";
import { hexId } from "../../../api/ids.ts";
import { memberUrls } from "../../../api/member-urls.ts";
import { requestTimeoutMs } from "../../../config/config.ts";
import type { Replica } from "../../../replica/replica.ts";
import type { Membership } from "../../cluster/membership.ts";
import type { Channel } from "./channel.ts";
import { decideRecord } from "./member-records.ts";
import {
  hasUrls,
  idOf,
  isSameCluster,
  type JoinReply,
  type MemberRecord,
  type Presence,
  presencesIn,
  type View,
} from "./messages.ts";

type Verdict = Pick<JoinReply, "recordId" | "refusal">;

const MAX_APPLICANTS = 16;

export function timely({ env, config }: Replica) {
  return limitsOf(PATIENT.signal, env.now() + requestTimeoutMs(config));
}

/** Changes the member list for a process that is new, has lost its data, or has a new address. */
export class JoinHandler {
  readonly #replica: Replica;
  readonly #membership: Membership;
  readonly #channel: Channel;
  readonly #view: () => View;
  /** The names of the applicants that are being served. */
  readonly #serving = new Set<string>();

  constructor(replica: Replica, membership: Membership, channel: Channel, view: () => View) {
    this.#replica = replica;
    this.#membership = membership;
    this.#channel = channel;
    this.#view = view;
  }

  async serve(claimed: Presence): Promise<Verdict> {
    const { name } = this.#replica.config;
    if (this.#serving.has(claimed.name) || this.#serving.size >= MAX_APPLICANTS) {
      return { refusal: `${name} is busy with an earlier request` };
    }
    this.#serving.add(claimed.name);
    try {
      const answers = [...(await this.#channel.survey(claimed.urls))];
      const reached = new Map(
        answers.filter(([, each]) => typeof each !== "string" && each.processId === claimed.processId),
      );
      const [applicant] = presencesIn(reached);
      if (applicant !== undefined) return await this.#admit(applicant, [...reached.keys()]);
      const failures = answers.map(([url, why]) => `${url} ${typeof why === "string" ? why : `leads to ${why.name}`}`);
      return { refusal: `${name} must reach it at its --initial-advertise-peer-urls, but ${failures.join("; ")}` };
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return { refusal: `${name} could not change the member list (${error.message})` };
    } finally {
      this.#serving.delete(claimed.name);
    }
  }

  async #admit(applicant: Presence, reachedAt: readonly string[]): Promise<Verdict> {
    const replica = this.#replica;
    const { name, view, application } = applicant;
    if (application === undefined) return { refusal: "it asks for no record" };
    if (view !== undefined && !isSameCluster(view, this.#view())) return { refusal: "it belongs to another cluster" };
    const urls = memberUrls(applicant.urls);
    const former = this.#view().records.find((record) =>
      application.memberId === undefined ? record.name === name : record.id === application.memberId,
    );
    const answers = await this.#channel.survey(former === undefined || hasUrls(former, urls) ? [] : former.urls);
    const isHeld = presencesIn(answers).some(
      (each) => each.name === former?.name && each.processId !== applicant.processId,
    );
    // If most members have moved, they can commit their new addresses only after they have found each other.
    if (view !== undefined && former !== undefined && !isHeld) replica.reroute(idOf(former.id), urls);
    await replica.reads.barrier(timely(replica));
    const change = decideRecord(this.#view().records, applicant, application, replica.config.maxLearners);
    if (change.kind === "refuse") return { refusal: change.reason };
    if (change.kind === "keep") return { recordId: change.record.id };
    if (change.kind !== "add") {
      const record = change.kind === "vacate" ? (former ?? change.record) : change.record;
      const isConnected = view === undefined && replica.transport.activeSince(idOf(record.id)) !== undefined;
      if (isHeld || isConnected || record.id !== former?.id) {
        return { refusal: `another process is the member ${record.name}, at ${record.urls.join()}` };
      }
      if (change.kind === "vacate") return await this.#vacate(change.record, reachedAt);
      const fields = { name, "peer-id": record.id, "former-urls": record.urls, "peer-urls": urls };
      if (change.kind === "move") {
        await this.#membership.update(idOf(record.id), urls, timely(replica));
        replica.log.info(fields, "a member has a new address");
        return { recordId: record.id };
      }
      await this.#membership.remove(idOf(record.id), timely(replica));
      replica.log.warn(fields, "removed a member whose name an empty one at another address has taken");
    }
    return { recordId: hexId(await this.#membership.admit(name, urls, timely(replica))) };
  }

  /** A record needs a URL, so it keeps one that leads nowhere until its member tells the new address. The applicant asks again. */
  async #vacate({ id, name, urls }: MemberRecord, taken: readonly string[]): Promise<Verdict> {
    const rest = urls.filter((url) => !taken.includes(url));
    if (rest.length === urls.length)
      return { refusal: `one of its peer URLs is that of ${name}, and does not lead to it` };
    await this.#membership.update(idOf(id), rest.length > 0 ? rest : [`unix://moved-${id}:0`], timely(this.#replica));
    this.#replica.log.warn(
      { name, "peer-id": id, "former-urls": urls },
      "another member has taken the address of a member",
    );
    return { refusal: `its peer URL was that of ${name} until now` };
  }
}
