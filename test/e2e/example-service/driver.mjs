/** Runs beside a copy of examples/service, in place of cron.js. Its scheduler has a wrong clock, and it answers the test. */
import { readFile } from "node:fs/promises";
import { connect } from "quorate/client";
import { startGreeter } from "./service.js";

const TICK_MS = 500;
const { name, endpoints, secretsFile, ttlSeconds, clockOffsetMs } = JSON.parse(process.argv[2]);

process.on("disconnect", () => process.exit());
const secret = (field) => async () => JSON.parse(await readFile(secretsFile, "utf8"))[field];
const db = connect({ endpoints, user: secret("user"), tls: secret("tls") });

/** Each leadership by its token, so that the test can ask for a write of a former one. */
const leaderships = new Map();
const elections = Object.getPrototypeOf(db.election("any"));
const { lead } = elections;
elections.lead = function (value, work, options) {
  const recordedWork = (leading) => {
    leaderships.set(leading.token, leading);
    return work(leading);
  };
  return lead.call(this, value, recordedWork, options);
};

const greeter = await startGreeter(db, name, { ttlSeconds, log: (line) => process.send({ line }) });
const copies = [greeter.instances, greeter.settings];
process.on("message", ({ token, address }) => {
  if (address !== undefined) greeter.move(address);
  else greeter.greet(leaderships.get(token)).catch((error) => console.error(error));
});

let tick = Math.ceil((Date.now() + clockOffsetMs) / TICK_MS) * TICK_MS;
setInterval(() => {
  // After a pause, the instance tries all ticks that it has missed.
  for (; tick <= Date.now() + clockOffsetMs; tick += TICK_MS) greeter.report(new Date(tick));
  process.send({ pairs: copies.filter((copy) => copy.isCurrent).flatMap((copy) => copy.pairs()) });
}, TICK_MS / 2);
