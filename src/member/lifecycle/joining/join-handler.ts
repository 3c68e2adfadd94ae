import { limitsOf, PATIENT } from "../../../api/call-limits.ts";
import { ApiError } from "../../../api/errors.ts";
import { hexId } from "../../../api/ids.ts";
import { memberUrls } from "../../../api/member-urls.ts";
import { requestTimeoutMs } from "../../../config/config.ts";
import type { Replica } from "../../../replica/replica.ts";
import type { Membership } from "../../cluster/membership.ts";
import type { Channel } from "./channel.ts";
import { decideSeat } from "./member-records.ts";
import { hasUrls, idOf, isSameCluster, type JoinReply, type Presence, presencesIn, type View } from "./messages.ts";

type Verdict = Pick<JoinReply, "seatId" | "refusal">;

const MAX_APPLICANTS = 16;

export function timely({ env, config }: Replica) {
  return limitsOf(PATIENT.signal, env.now() + requestTimeoutMs(config));
}

/** Changes the member list for a process that is new, has lost its data, or has a new address. */
export class Sponsor {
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
      const applicant = await this.#callBack(claimed);
      if (typeof applicant !== "string") return await this.#seat(applicant);
      return { refusal: `${name} must reach it at its --initial-advertise-peer-urls, but ${applicant}` };
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return { refusal: `${name} could not change the member list (${error.message})` };
    } finally {
      this.#serving.delete(claimed.name);
    }
  }

  async #callBack({ urls, processId }: Presence): Promise<Presence | string> {
    const answers = await this.#channel.survey(urls);
    const failures = [...answers].map(
      ([url, why]) => `${url} ${typeof why === "string" ? why : `leads to ${why.name}`}`,
    );
    return presencesIn(answers).find((each) => each.processId === processId) ?? failures.join("; ");
  }

  async #seat(applicant: Presence): Promise<Verdict> {
    const replica = this.#replica;
    const { name, view, application } = applicant;
    if (application === undefined) return { refusal: "it asks for no seat" };
    if (view !== undefined && !isSameCluster(view, this.#view())) return { refusal: "it belongs to another cluster" };
    const urls = memberUrls(applicant.urls);
    const former = this.#view().seats.find((seat) =>
      application.memberId === undefined ? seat.name === name : seat.id === application.memberId,
    );
    const answers = await this.#channel.survey(former === undefined || hasUrls(former, urls) ? [] : former.urls);
    const isHeld = presencesIn(answers).some(
      (each) => each.name === former?.name && each.processId !== applicant.processId,
    );
    // If most members have moved, they can commit their new addresses only after they have found each other.
    if (view !== undefined && former !== undefined && !isHeld) replica.reroute(idOf(former.id), urls);
    await replica.reads.barrier(timely(replica));
    const seating = decideSeat(this.#view().seats, applicant, application, replica.config.maxLearners);
    if (seating.kind === "refuse") return { refusal: seating.reason };
    if (seating.kind === "keep") return { seatId: seating.seat.id };
    if (seating.kind !== "add") {
      const { seat } = seating;
      const isConnected = view === undefined && replica.transport.activeSince(idOf(seat.id)) !== undefined;
      if (isHeld || isConnected || seat.id !== former?.id) {
        return { refusal: `another process is the member ${seat.name}, at ${seat.urls.join()}` };
      }
      const fields = { name, "peer-id": seat.id, "former-urls": seat.urls, "peer-urls": urls };
      if (seating.kind === "move") {
        await this.#membership.update(idOf(seat.id), urls, timely(replica));
        replica.log.info(fields, "a member has a new address");
        return { seatId: seat.id };
      }
      await this.#membership.remove(idOf(seat.id), timely(replica));
      replica.log.warn(fields, "removed a member whose name an empty one at another address has taken");
    }
    return { seatId: hexId(await this.#membership.admit(name, urls, timely(replica))) };
  }
}
