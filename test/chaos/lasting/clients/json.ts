/**
 * A plain program that uses JSON on keep-alive connections. It repeats no call and no renewal. After any failure, it
 * opens new connections to the next endpoint. Its watch stays where it is until that stream ends.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { SecureContext } from "node:tls";
import { Gateway, pairOf } from "../gateway.ts";
import type { Client, ClientSettings, Listener } from "./client.ts";

const SILENCE_MS = 2_000;
const REWATCH_MS = 100;

export async function jsonClient(trust: SecureContext, settings: ClientSettings, listener: Listener): Promise<Client> {
  const { endpoints, ttlSeconds, detectsSilence } = settings;
  const key = btoa(settings.key);
  let turn = settings.home;
  const nextGateway = (): Gateway =>
    new Gateway(endpoints[turn++ % endpoints.length] as string, trust, detectsSilence ? SILENCE_MS : 0);
  let current = nextGateway();

  async function use<Result>(work: (gateway: Gateway) => Promise<Result>): Promise<Result> {
    const gateway = current;
    try {
      return await work(gateway);
    } catch (error) {
      if (gateway === current) current = nextGateway();
      throw error;
    }
  }
  const post = (path: string, body: object) => use((gateway) => gateway.call(path, body));

  let seen = 0;
  async function follow(gateway: Gateway): Promise<void> {
    for await (const { events = [] } of gateway.watch({ key, start_revision: seen + 1 })) {
      for (const { kv } of events) {
        seen = Number(kv.mod_revision);
        listener.onChange(pairOf(kv));
      }
    }
  }
  const keepWatching = (): void => void use(follow).catch(() => sleep(REWATCH_MS).then(keepWatching));

  const { ID = "" } = await post("lease/grant", { TTL: ttlSeconds });
  let lastFailure = "no answer";
  const expiry = setTimeout(() => listener.onLoss("lease", `not renewed: ${lastFailure}`), ttlSeconds * 1_000);
  async function renew(): Promise<void> {
    try {
      const { TTL } = await post("lease/keepalive", { ID });
      if (Number(TTL) > 0) expiry.refresh();
      else listener.onLoss("lease", "it has expired");
    } catch (error) {
      lastFailure = `${error}`;
    }
  }
  setInterval(renew, (ttlSeconds * 1_000) / 3);
  keepWatching();

  return {
    lease: ID,
    async call(kind, value) {
      const request_put = { key, value: btoa(value) };
      const bodies = { put: request_put, txn: { success: [{ request_put }] }, get: { key } };
      const { header, kvs = [] } = await post(kind === "get" ? "kv/range" : `kv/${kind}`, bodies[kind]);
      return { revision: Number(header.revision), pairs: kvs.map(pairOf) };
    },
  };
}
