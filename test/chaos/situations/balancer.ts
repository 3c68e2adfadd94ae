import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream";
import type { ChaosCluster } from "../cluster.ts";
import type { SupervisedMember } from "../supervised-member.ts";
import { gatewayOf } from "./probes.ts";
import type { RunLog } from "./run-log.ts";

/** No member advertises this address. */
export const BALANCER_HOST = "10.79.0.1";
/** The timeout and the number of failures in a row are those of the Helm chart. */
const PROBE = { intervalMs: 1_000, timeoutMs: 3_000, failures: 3 };

export interface Balancer {
  /** Returns a URL that leads to `home` until `balance` is called. Each URL has its own turn, so users do not affect each other. */
  open(home: SupervisedMember): Promise<string>;
  balance(): void;
}

/**
 * A TCP balancer that acts like a Service of Kubernetes. It gives new connections in turn to the ready members, resets
 * them if no member is ready, and leaves open connections alone.
 */
export class Service implements Balancer {
  readonly #cluster: ChaosCluster;
  readonly #members: readonly SupervisedMember[];
  readonly #log: RunLog;
  readonly #failures = new Map<SupervisedMember, number>();
  #isBalancing = false;

  /** `members` is in the order of the roles. */
  constructor(cluster: ChaosCluster, members: readonly SupervisedMember[], log: RunLog) {
    this.#cluster = cluster;
    this.#members = members;
    this.#log = log;
  }

  async open(home: SupervisedMember): Promise<string> {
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

  async #probe(member: SupervisedMember): Promise<void> {
    try {
      await gatewayOf(this.#cluster, member).page("/readyz", PROBE.timeoutMs);
      if ((this.#failures.get(member) ?? 0) >= PROBE.failures) this.#log.note(`the balancer uses ${member.name} again`);
      this.#failures.delete(member);
    } catch (error) {
      const failures = (this.#failures.get(member) ?? 0) + 1;
      this.#failures.set(member, failures);
      if (failures === PROBE.failures) this.#log.note(`the balancer avoids ${member.name}: ${error}`);
    }
  }
}

function relay(client: Socket, member: SupervisedMember): void {
  const upstream = connect({ host: member.place.host, port: member.place.clientPort, noDelay: true });
  // After an error, the pipeline destroys both sockets, so the client sees the failure.
  pipeline(client, upstream, client, () => upstream.destroy());
}
