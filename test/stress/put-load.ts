/** A helper that puts at a given rate. Each key has one put at a time, so that its n-th put is its n-th version. */
import type { ApiClient } from "../support/client.ts";
import { now } from "./clock.ts";
import { type Spread, spreadOf } from "./figures.ts";
import { serve } from "./helper.ts";
import { watchOwnPauses } from "./own-pauses.ts";
import { count } from "./report.ts";
import { connect } from "./security.ts";
import { keysOf, stamp } from "./stamped-value.ts";
import type { KeyEnd } from "./watch-check.ts";

export interface PutOrder {
  readonly endpoints: readonly string[];
  readonly putsPerSecond: number;
  readonly groups: number;
}

export interface PutResult {
  readonly acknowledged: number;
  readonly seconds: number;
  readonly latencyMs: Spread;
  readonly keys: readonly KeyEnd[];
  readonly problems: readonly string[];
  readonly ownPauseMs: number;
}

const TURN_MS = 2;
/** If this many puts wait for a response, the cluster is too slow for the rate. */
const MAX_IN_FLIGHT = 512;
const PUT_TIMEOUT_MS = 30_000;

interface Key {
  readonly key: string;
  sent: number;
  acknowledged: number;
}

const latencies: number[] = [];
const failures: string[] = [];
let stop = (): Promise<PutResult> => Promise.reject(new Error("no load was started"));

function start({ endpoints, putsPerSecond, groups }: PutOrder): void {
  const clients = endpoints.map((endpoint) => connect(endpoint));
  const keys: Key[] = keysOf(groups).map((key) => ({ key, sent: 0, acknowledged: 0 }));
  const free = [...keys];
  const ownPauseMs = watchOwnPauses();
  const startedAt = now();
  const secondsSoFar = (): number => (now() - startedAt) / 1_000;
  const inFlight = new Set<Promise<void>>();
  let sent = 0;

  const put = async (key: Key, client: ApiClient): Promise<void> => {
    const sentAt = now();
    try {
      await client.put(key.key, stamp(++key.sent), {}, PUT_TIMEOUT_MS);
      key.acknowledged = key.sent;
      latencies.push(now() - sentAt);
      free.push(key);
    } catch (error) {
      // The outcome is unknown. The key is not used again, so that the events which its watchers must see stay certain.
      failures.push(`${key.key}: ${error}`);
    }
  };

  const timer = setInterval(() => {
    const wanted = Math.floor(secondsSoFar() * putsPerSecond);
    while (sent < wanted && inFlight.size < MAX_IN_FLIGHT) {
      const key = free.shift();
      if (key === undefined) return;
      const done: Promise<void> = put(key, clients[sent++ % clients.length] as ApiClient).then(
        () => void inFlight.delete(done),
      );
      inFlight.add(done);
    }
  }, TURN_MS);

  stop = async () => {
    clearInterval(timer);
    const seconds = secondsSoFar();
    await Promise.all(inFlight);
    for (const client of clients) client.close();
    const problems =
      failures.length === 0 ? [] : [`${count(failures.length)} puts failed: ${failures.slice(0, 5).join("; ")}`];
    const latencyMs = spreadOf(latencies);
    return { acknowledged: latencies.length, seconds, latencyMs, keys, problems, ownPauseMs: ownPauseMs() };
  };
}

const desk = { start, acknowledged: (): number => latencies.length, stop: () => stop() };
export type PutLoadDesk = typeof desk;

serve(desk);
