import { setTimeout as sleep } from "node:timers/promises";
import { json, put } from "quorate/client";

/** Each setting is a JSON string. A schema of zod or valibot could stand in place of this function. */
function checkSetting(value) {
  if (typeof value !== "string") throw new TypeError("a setting must be a JSON string");
  return value;
}

/** Starts one instance. It waits through outages. An error that no retry can cure ends the process as an unhandled rejection. */
export async function startGreeter(db, name, { address = "up", ttlSeconds = 10, log = console.log } = {}) {
  const keys = db.namespace("/greeter/");
  const stopping = new AbortController();
  const { signal } = stopping;

  const registration = await keys.register(`instances/${name}`, address, { signal, ttlSeconds });
  const instances = await keys.liveCopy({ prefix: "instances/" }, { signal });
  const onUnreadable = (error) => log(`unreadable ${error.key}: ${error.cause.message}`);
  const settings = await keys.as(json(checkSetting)).liveCopy({ prefix: "settings/" }, { signal, onUnreadable });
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

  /** Tells the other instances a new address. During an outage, it waits. */
  async function move(newAddress) {
    await registration.update(newAddress);
  }

  async function stop() {
    stopping.abort();
    await Promise.all([campaign, registration.ended]);
  }

  return { instances, settings, greet, report, move, stop };
}
