import cron from "node-cron";
import { greeter } from "./main.js";

// `context.date` is the scheduled time. Unlike the present time, it is the same on all instances.
cron.schedule("*/5 * * * * *", (context) => greeter.report(context.date), { timezone: "UTC" });
