/** The requests that `quorate heal` sends to the client ports. Most healings need none. */
import { AlarmRequestAlarmAction, AlarmType } from "../../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../../proto/generated/services.ts";
import type { Connection } from "../../../../client/connection.ts";
import type { Endpoint } from "../../../../client/endpoint.ts";
import { RequestError } from "../../../../client/request-error.ts";
import { loginAdvice, openSession } from "../../connection/cluster-access.ts";
import { whyUntimely } from "../../connection/own-certificate.ts";
import type { Access, Session } from "../../connection/session.ts";
import type { Terminal } from "../../deps.ts";
import type { Flags } from "../../flags.ts";
import type { ChosenSource, ClientTarget } from "./operator.ts";
import { openSource } from "./rebuild-source.ts";

const TLS_ADVICE = ". For TLS, the command needs --cacert, and maybe --cert and --key";
const OTHER_LEARNER_ADVICE = ". Start the other learner. If `member add` has added it, also promote it";

export class HealClient {
  readonly #session: Session;
  readonly #access: Promise<Access>;

  private constructor(session: Session, access: Promise<Access>) {
    this.#session = session;
    this.#access = access;
  }

  /** Reads the certificates now, because root then becomes the owner of the data. Only a request fails with their errors. */
  static async open(flags: Flags, terminal: Terminal): Promise<HealClient> {
    const { session, readAccess } = openSession(flags, terminal);
    const lacksPassword = /^[^:]+$/.test(flags.text("user")) && flags.text("password") === "";
    const access = lacksPassword
      ? Promise.reject(new Error("ETCDCTL_USER has no password: add --user NAME:PASSWORD"))
      : readAccess();
    await Promise.allSettled([access]);
    return new HealClient(session, access);
  }

  async addLearner(at: ClientTarget, peerUrls: readonly string[]): Promise<string | undefined> {
    try {
      await this.#callAt(at, (connection, endpoint) =>
        connection.callAt(endpoint, rpcs.ClusterMemberAdd, { peerURLs: [...peerUrls], isLearner: true }),
      );
      return undefined;
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      const { code, reason, message } = error;
      // All members give the same reason, which the log then has only once.
      const failure = `${reason === undefined ? at.clientUrls.join() : "the cluster"} has not added it as a learner (${message})`;
      const isSecure = at.clientUrls.some((url) => url.startsWith("https:"));
      if (code === "Unavailable" && reason === undefined && isSecure) return failure + TLS_ADVICE;
      if (code === "Unavailable" || code === "DeadlineExceeded" || reason === "peerUrlExists") return failure;
      // The other learner may be a member that was just healed, and is about to promote itself.
      if (reason === "tooManyLearners") return failure + OTHER_LEARNER_ADVICE;
      throw new Error(
        `this member is not in the member list, and ${failure}${loginAdvice(message)}. Nothing was changed`,
      );
    }
  }

  async disarm(at: ClientTarget, memberID: bigint): Promise<void> {
    const request = { action: AlarmRequestAlarmAction.DEACTIVATE, alarm: AlarmType.CORRUPT, memberID };
    await this.#callAt(at, (connection, endpoint) => connection.callAt(endpoint, rpcs.MaintenanceAlarm, request));
  }

  async openSources(endpoints: readonly string[], warn: (text: string) => void): Promise<ChosenSource[]> {
    const access = await this.#access;
    const untimely = await whyUntimely(await access.secureContext());
    if (untimely !== undefined) warn(untimely);
    return await Promise.all(endpoints.map((endpoint) => openSource(this.#session, endpoint.trim(), access, warn)));
  }

  close(): void {
    this.#session.close();
  }

  /** An advertised URL such as http://localhost:2379 may lead to another cluster, which must get no request that changes it. */
  async #callAt(at: ClientTarget, call: (connection: Connection, endpoint: Endpoint) => Promise<unknown>) {
    let failure = new RequestError("Unavailable", "it has no client URL");
    for (const url of at.clientUrls) {
      const { connection, endpoint } = await this.#session.openMember(url, await this.#access);
      try {
        const { header } = await connection.callAt(endpoint, rpcs.MaintenanceStatus, {});
        if (header?.clusterId === at.clusterId && header.memberId === at.memberId)
          return await call(connection, endpoint);
        failure = new RequestError("Unavailable", `${url} leads to another member`);
      } catch (error) {
        if (!(error instanceof RequestError) || error.reason !== undefined) throw error;
        failure = error;
      } finally {
        connection.close();
      }
    }
    throw failure;
  }
}
