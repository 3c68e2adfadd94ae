/** A TCP balancer. It gives new connections in turn to the members that passed their last probe, and leaves open ones alone. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream";
import type { MemberProcess } from "../member-process.ts";
import type { Trio } from "./trio.ts";

const PROBE_INTERVAL_MS = 1_000;

export class Balancer {
  readonly #trio: Trio;
  readonly #probeTimeoutMs: number;
  readonly #unready = new Set<MemberProcess>();
  #turn = 0;
  #isBalancing = false;

  constructor(trio: Trio, probeTimeoutMs: number) {
    this.#trio = trio;
    this.#probeTimeoutMs = probeTimeoutMs;
    setInterval(() => {
      for (const member of trio.members) void this.#probe(member);
    }, PROBE_INTERVAL_MS);
  }

  /** Returns a URL that leads to `home` until `balance` is called, so that every member has clients. */
  async open(home: MemberProcess): Promise<string> {
    const server = createServer({ noDelay: true }, (client) => relay(client, this.#isBalancing ? this.#next() : home));
    await once(server.listen(0, "127.0.0.1"), "listening");
    return `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  balance(): void {
    this.#isBalancing = true;
  }

  /** During an election, all probes can fail. The balancer then uses all members. */
  #next(): MemberProcess {
    const ready = this.#trio.members.filter((member) => !this.#unready.has(member));
    const usable = ready.length > 0 ? ready : this.#trio.members;
    return usable[this.#turn++ % usable.length] as MemberProcess;
  }

  async #probe(member: MemberProcess): Promise<void> {
    try {
      await this.#trio.gatewayOf(member).page("/readyz", this.#probeTimeoutMs);
      if (this.#unready.delete(member)) this.#trio.note(`the balancer uses ${member.name} again`);
    } catch (error) {
      if (!this.#unready.has(member)) this.#trio.note(`the balancer avoids ${member.name}: ${error}`);
      this.#unready.add(member);
    }
  }
}

function relay(client: Socket, member: MemberProcess): void {
  const upstream = connect({ host: member.place.host, port: member.place.clientPort, noDelay: true });
  // After an error, the pipeline destroys both sockets, so the client sees the failure.
  pipeline(client, upstream, client, () => upstream.destroy());
}
