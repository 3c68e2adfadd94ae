/** Quorate's library. */
import { readFileSync } from "node:fs";
import { connect, put } from "../../../../src/client/exports.ts";
import { type Client, type ClientSettings, type Listener, TIMEOUT_MS } from "./client.ts";

const KEEPALIVE_MS = 2_000;

/** The library draws its first endpoint at random. The row checks that this has placed the client. */
function connectAtHome({ endpoints, home, authorityFile, detectsSilence }: ClientSettings) {
  const tls = authorityFile === undefined ? {} : { tls: { ca: readFileSync(authorityFile, "utf8") } };
  const { random } = Math;
  Math.random = () => (home + 0.5) / endpoints.length;
  try {
    return connect({ endpoints, ...tls, ...(detectsSilence && { keepaliveMs: KEEPALIVE_MS }) });
  } finally {
    Math.random = random;
  }
}

export async function libraryClient(settings: ClientSettings, listener: Listener): Promise<Client> {
  const { key, ttlSeconds } = settings;
  const db = connectAtHome(settings);
  // This connects to all endpoints. Otherwise the client would use the first that answers.
  await db.cluster.status();
  const watch = await db.watch(key);
  const follow = async (): Promise<void> => {
    for await (const change of watch) {
      if (change.type !== "put") throw new Error("the watch reports a deletion");
      listener.onChange(change);
    }
    throw new Error("the watch has ended");
  };
  follow().catch((error) => listener.onLoss("watch", `${error}`));
  const { id, signal } = await db.lease({ ttlSeconds });
  signal.addEventListener("abort", () => listener.onLoss("lease", `${signal.reason}`));
  const options = { timeoutMs: TIMEOUT_MS };
  return {
    lease: `${id}`,
    call(kind, value) {
      if (kind === "put") return db.put(key, value, options);
      if (kind === "txn") return db.transaction().do(put(key, value)).commit(options);
      return db.getAll({ prefix: key }, options);
    },
  };
}
