import { setTimeout as sleep } from "node:timers/promises";
import { put } from "quorate/client";

/** Starts one instance. It waits through outages. An error that no retry can cure ends the process as an unhandled rejection. */
export async function startGreeter(db, name, { ttlSeconds = 10, log = console.log } = {}) {
  const keys = db.namespace("/greeter/");
  const stopping = new AbortController();
  const { signal } = stopping;

  const registration = await keys.register(`instances/${name}`, "up", { signal, ttlSeconds });
  const instances = await keys.liveCopy({ prefix: "instances/" }, { signal });
  const settings = await keys.liveCopy({ prefix: "settings/" }, { signal });
  const campaign = keys.election("leader").lead(name, greetEachSecond, { signal, ttlSeconds });

  async function greetEachSecond(leading) {
    while (!leading.signal.aborted) {
      await greet(leading);
      await sleep(1_000, undefined, { signal: leading.signal });
    }
  }

  /** A paused instance may not know yet that another one leads, so the cluster checks the guard. */
  async function greet({ guard, token }) {
    const text = `${settings.get("settings/greeting")?.value ?? "hello"} from ${name} with token ${token}`;
    const { succeeded } = await keys.transaction().if(guard).do(put("greeting", text)).commit({ signal });
    log(succeeded ? text : `token ${token} was refused`);
  }

  /** Every instance calls this with the same scheduled time, and at most one of them reports. */
  async function report(scheduled) {
    if (await keys.claimRun("jobs/report", scheduled, { signal })) {
      log(`report of ${scheduled.toISOString()}: ${instances.size} running`);
    }
  }

  async function stop() {
    stopping.abort();
    await Promise.all([campaign, registration.ended]);
  }

  return { instances, settings, greet, report, stop };
}
