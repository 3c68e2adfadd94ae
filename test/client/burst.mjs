/** Starts 100,000 puts in one loop, and prints what that has cost. Arguments: the client's module, an endpoint. */
import { existsSync, readFileSync } from "node:fs";
import { monitorEventLoopDelay } from "node:perf_hooks";

const [module, endpoint] = process.argv.slice(2);
const { connect } = await import(module);
const db = connect({ endpoints: [endpoint], timeoutMs: 60_000 });
const lease = await db.lease({ ttlSeconds: 5 });
const { signal } = new AbortController();

const startedAt = performance.now();
const puts = [];
for (let i = 0; i < 100_000; i++) puts.push(db.put(`burst/${i}`, "v".repeat(100), { signal }));
const results = Promise.all(puts);
const delay = monitorEventLoopDelay({ resolution: 1 });
delay.enable();

/** The time that this thread has run. Linux tells it apart from the waits for a processor on a busy machine. */
const SCHEDULED = "/proc/thread-self/schedstat";
const runMs = existsSync(SCHEDULED)
  ? () => Number.parseInt(readFileSync(SCHEDULED, "latin1"), 10) / 1e6
  : () => performance.now();
let longestTurnMs = 0;
let before = runMs();
const turns = setInterval(() => {
  const now = runMs();
  longestTurnMs = Math.max(longestTurnMs, now - before);
  before = now;
}, 1);
await results;
clearInterval(turns);

console.log(
  JSON.stringify({
    seconds: (performance.now() - startedAt) / 1_000,
    stored: await db.count({ prefix: "burst/" }),
    isLeaseLost: lease.signal.aborted,
    megabytes: (process.resourceUsage().maxRSS * 1_024) / 1e6,
    longestTurnMs,
    allTurnsMs: runMs(),
    longestDelayMs: delay.max / 1e6,
  }),
);
db.close();
