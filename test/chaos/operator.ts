/** The calls of an operator. They use the JSON gateway, and suffer from the faults like those of all clients. */
import { request } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { now } from "./events.ts";
import type { SupervisedMember } from "./supervised-member.ts";

const TIMEOUT_MS = 3_000;

interface Header {
  readonly revision: string;
  readonly member_id: string;
}

export interface ListedMember {
  readonly ID: string;
  readonly peerURLs: readonly string[];
  readonly isLearner?: boolean;
}

/** The fields that the nemesis reads, of all responses. */
export interface Answer {
  readonly header: Header;
  readonly members?: readonly ListedMember[];
  readonly token?: string;
  readonly hash?: number;
}

export class Operator {
  root: { readonly name: string; readonly password: string } | undefined;
  /** Why the last call failed. */
  lastError = "";

  /** Returns undefined if the call has failed or its outcome is unknown, which is normal under faults. */
  async call(member: SupervisedMember, path: string, body: object = {}): Promise<Answer | undefined> {
    try {
      const login = this.root && (await post(member, "auth/authenticate", this.root));
      return await post(member, path, body, login?.token);
    } catch (error) {
      this.lastError = `${path} at ${member.name}: ${error instanceof Error ? error.message : error}`;
      return undefined;
    }
  }

  /** A linearizable read. It succeeds only if the member is a voter or a replica that has caught up. */
  async revisionAt(member: SupervisedMember): Promise<number | undefined> {
    const answer = await this.call(member, "kv/range", { key: btoa("nemesis") });
    return answer && Number(answer.header.revision);
  }
}

/** Repeats `attempt` until it has a result. Returns undefined when the time is over. */
export async function retry<T>(ms: number, attempt: () => Promise<T | undefined>): Promise<T | undefined> {
  for (const deadline = now() + ms; now() < deadline; await sleep(100)) {
    const result = await attempt();
    if (result !== undefined) return result;
  }
  return undefined;
}

function post({ clientUrl }: SupervisedMember, path: string, body: object, token?: string): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const headers = token === undefined ? {} : { authorization: token };
    const options = { method: "POST", agent: false, headers, signal: AbortSignal.timeout(TIMEOUT_MS) };
    request(`${clientUrl}/v3/${path}`, options, (response) => {
      text(response)
        .then((answer) => (response.statusCode === 200 ? resolve(JSON.parse(answer)) : reject(new Error(answer))))
        .catch(reject);
    })
      .on("error", reject)
      .end(JSON.stringify(body));
  });
}
