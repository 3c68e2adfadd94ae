import { hostname } from "node:os";
import { connect } from "quorate/client";
import { startGreeter } from "./service.js";

const db = connect((process.env.ENDPOINTS ?? "http://127.0.0.1:2379").split(","));
export const greeter = await startGreeter(db, `${hostname()}-${process.pid}`);

for (const signal of ["SIGINT", "SIGTERM"]) {
  process.once(signal, () => greeter.stop().then(() => process.exit()));
}
