import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream";
import type { MemberProcess } from "../member-process.ts";
import { BALANCER_HOST, type Cluster } from "./cluster.ts";

/** The timeout and the number of failures in a row are those of the Helm chart. */
const PROBE = { intervalMs: 1_000, timeoutMs: 3_000, failures: 3 };

export interface Balancer {
  /** Returns a URL that leads to `home` until `balance` is called. Each URL has its own turn, so users do not affect each other. */
  open(home: MemberProcess): Promise<string>;
  balance(): void;
}

/**
 * A TCP balancer that acts like a Service of Kubernetes. It gives new connections in turn to the ready members, resets
 * them if no member is ready, and leaves open connections alone.
 */
export class Service implements Balancer {
  readonly #cluster: Cluster;
  readonly #members: readonly MemberProcess[];
  readonly #failures = new Map<MemberProcess, number>();
  #isBalancing = false;

  /** `members` is in the order of the roles. */
  constructor(cluster: Cluster, members: readonly MemberProcess[]) {
    this.#cluster = cluster;
    this.#members = members;
  }

  async open(home: MemberProcess): Promise<string> {
    let turn = this.#members.indexOf(home);
    const server = createServer({ noDelay: true }, (client) => {
      const ready = this.#members.filter((member) => (this.#failures.get(member) ?? 0) < PROBE.failures);
      const member = this.#isBalancing ? ready[++turn % ready.length] : home;
      if (member === undefined) client.resetAndDestroy();
      else relay(client, member);
    });
    await once(server.listen(0, BALANCER_HOST), "listening");
    return `https://${BALANCER_HOST}:${(server.address() as AddressInfo).port}`;
  }

  balance(): void {
    this.#isBalancing = true;
    setInterval(() => {
      for (const member of this.#members) void this.#probe(member);
    }, PROBE.intervalMs);
  }

  async #probe(member: MemberProcess): Promise<void> {
    try {
      await this.#cluster.gatewayOf(member).page("/readyz", PROBE.timeoutMs);
      if ((this.#failures.get(member) ?? 0) >= PROBE.failures)
        this.#cluster.note(`the balancer uses ${member.name} again`);
      this.#failures.delete(member);
    } catch (error) {
      const failures = (this.#failures.get(member) ?? 0) + 1;
      this.#failures.set(member, failures);
      if (failures === PROBE.failures) this.#cluster.note(`the balancer avoids ${member.name}: ${error}`);
    }
  }
}

function relay(client: Socket, member: MemberProcess): void {
  const upstream = connect({ host: member.place.host, port: member.place.clientPort, noDelay: true });
  // After an error, the pipeline destroys both sockets, so the client sees the failure.
  pipeline(client, upstream, client, () => upstream.destroy());
}
