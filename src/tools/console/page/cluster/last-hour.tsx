import type { History } from "../../cluster/rates.ts";
import { Await } from "../feedback.tsx";
import { useCall } from "../hooks.ts";
import { UserText } from "../user-text.tsx";
import { Plot, secondText } from "./plot.tsx";

const EVERY_MS = 2_000;
const MOST_NOTES = 5;

const digits = (value: number): string => value.toLocaleString("en-US", { maximumSignificantDigits: 3 });
const durationText = (ms: number): string => (ms < 1_000 ? `${digits(ms)} ms` : `${digits(ms / 1_000)} s`);

export function LastHour() {
  const loaded = useCall("cluster.history", {}, { everyMs: EVERY_MS });
  return (
    <section class="card stack last-hour" aria-labelledby="last-hour">
      <div>
        <h2 id="last-hour">Throughput and latency</h2>
        {loaded.value && (
          <p class="muted">
            Since {secondText(loaded.value.since)}. The console measures while it runs, and keeps one hour.
          </p>
        )}
      </div>
      <Await loaded={loaded}>{(history) => <Plots {...history} />}</Await>
    </section>
  );
}

function Plots({ times, reads, writes, members, notes }: History) {
  const durations = (what: string, kind: "sync" | "request") => {
    const lines = members.map((member) => ({ name: member.name, values: member[kind] }));
    return <Plot title={`${what}, 99th percentile`} times={times} lines={lines} format={durationText} />;
  };
  const hasRequests = members.some(({ request }) => request.some((value) => value !== null));
  const throughput = [
    { name: "Reads", values: reads },
    { name: "Writes", values: writes },
  ];
  return (
    <>
      {times.length < 2 ? (
        <p class="empty">The first figures come in a few seconds.</p>
      ) : (
        <div class="plots">
          <Plot title="Reads and written keys per second" times={times} lines={throughput} format={digits} />
          {durations("Sync of the log", "sync")}
          {hasRequests && durations("Requests for keys", "request")}
        </div>
      )}
      <div class="muted detail">
        {notes.slice(-MOST_NOTES).map(({ at, text }) => (
          <p key={`${at} ${text}`}>
            {secondText(at)}: <UserText prose text={text} />
          </p>
        ))}
        {!hasRequests && (
          <p>
            Each write waits for a sync of the log. Members with <code>--metrics=extensive</code> also show the duration
            of requests.
          </p>
        )}
      </div>
    </>
  );
}
