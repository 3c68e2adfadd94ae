/** The driver of Quorate's library. */
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { connect, put } from "../../../../src/client/exports.ts";
import type { Client, ClientSettings, Pair, WatchName } from "./client.ts";
import type { Order, Outcome, Report } from "./protocol.ts";

const users = new Map<number, Client>();

function report(line: Report): void {
  process.stdout.write(`${JSON.stringify(line)}\n`);
}

function pairOf({ value, createRevision, modRevision, version }: Pair): Pair {
  return { value, createRevision, modRevision, version };
}

/** The library draws its first endpoint at random. */
function connectAtHome({ endpoints, home, authorityFile }: ClientSettings) {
  const tls = authorityFile === undefined ? {} : { tls: { ca: readFileSync(authorityFile, "utf8") } };
  const { random } = Math;
  Math.random = () => (home + 0.5) / endpoints.length;
  try {
    return connect({ endpoints, ...tls });
  } finally {
    Math.random = random;
  }
}

async function open(user: number, settings: ClientSettings): Promise<Client> {
  const { endpoints, key, quietKey, ttlSeconds, timeoutMs } = settings;
  const db = connectAtHome(settings);
  // This connects to all endpoints. Otherwise the client would use the first that answers.
  if (endpoints.length > 1) await db.cluster.status();

  async function startWatch(watch: WatchName, watched: string): Promise<void> {
    const changes = await db.watch(watched);
    const follow = async (): Promise<void> => {
      for await (const change of changes) {
        if (change.type !== "put") throw new Error("the watch reports a deletion");
        report({ kind: "change", user, watch, pair: pairOf(change) });
      }
      throw new Error("the watch has ended");
    };
    follow().catch((error) => report({ kind: "lost", user, what: `${watch} watch`, reason: `${error}` }));
  }
  await startWatch("busy", key);
  await startWatch("quiet", quietKey);

  const { id, signal } = await db.lease({ ttlSeconds });
  signal.addEventListener("abort", () => report({ kind: "lost", user, what: "lease", reason: `${signal.reason}` }));
  return {
    lease: `${id}`,
    async call(kind, value) {
      if (kind === "get") {
        const { revision, pairs } = await db.getAll({ from: key, to: `${key}\0` }, { timeoutMs });
        return { revision, pairs: pairs.map(pairOf) };
      }
      const written =
        kind === "put" ? db.put(key, value, { timeoutMs }) : db.transaction().do(put(key, value)).commit({ timeoutMs });
      return { revision: (await written).revision };
    },
  };
}

async function execute(order: Order): Promise<Outcome> {
  const { id } = order;
  if (order.kind !== "open") {
    return { kind: "answer", id, answer: await (users.get(order.user) as Client).call(order.kind, order.value) };
  }
  const client = await open(id, order.settings);
  users.set(id, client);
  return { kind: "ready", id, lease: client.lease };
}

createInterface(process.stdin)
  .on("line", (line) => {
    const order: Order = JSON.parse(line);
    execute(order).then(report, ({ message, mayBeApplied }: Error & { mayBeApplied?: boolean }) =>
      report({ kind: "failure", id: order.id, reason: message, mayBeApplied: mayBeApplied !== false }),
    );
  })
  .on("close", () => process.exit(0));
