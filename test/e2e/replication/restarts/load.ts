/**
 * Writers of one key, a reader, a watch and a lease, all on one client of Quorate's library. The argument is `Settings` as JSON.
 * The first input ends the requests, and the end of the input ends the process. It prints these lines:
 *
 *     put, get         a success
 *     event            of the watch
 *     failed TEXT      an error that the program gets
 *     version N        of the key, after the last request
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../../../src/client/client.ts";

export interface Settings {
  readonly endpoints: readonly string[];
  readonly writers: number;
  /** The directory of the certificates. With it, the client logs in as root. */
  readonly certificates: string | undefined;
  readonly password: string;
}

const { endpoints, writers, certificates, password }: Settings = JSON.parse(process.argv[2] ?? "");
const read = (file: string): Buffer => readFileSync(join(certificates ?? "", file));
const client = connect({
  endpoints,
  ...(certificates !== undefined && {
    tls: { ca: read("ca.crt"), cert: read("client.crt"), key: read("client.key") },
    user: { name: "root", password },
  }),
});

const lease = await client.lease({ ttlSeconds: 10 });
lease.signal.addEventListener("abort", () => console.log("failed lease: lost"));

const changes = await client.watch("key");
async function printEvents(): Promise<void> {
  for await (const _ of changes) console.log("event");
}
printEvents().catch((error: Error) => console.log(`failed watch: ${error.message}`));

let isOver = false;
async function repeat(name: string, pauseMs: number, request: () => Promise<unknown>): Promise<void> {
  for (; !isOver; await sleep(pauseMs)) {
    try {
      await request();
      console.log(name);
    } catch (error) {
      console.log(`failed ${name}: ${(error as Error).message}`);
    }
  }
}
const running = [
  ...Array.from({ length: writers }, () => repeat("put", 1, () => client.put("key", "value"))),
  repeat("get", 10, () => client.get("key")),
];

process.stdin.on("end", () => process.exit());
await once(process.stdin, "data");
isOver = true;
await Promise.all(running);
console.log(`version ${(await client.get("key"))?.version}`);
