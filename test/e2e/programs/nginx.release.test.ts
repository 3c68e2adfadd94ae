import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect, test, vi } from "vitest";
import type { Cluster } from "../../support/cluster.ts";
import { directoryForTest, startForTest } from "../../support/fixtures.ts";
import { freePort } from "../../support/ports.ts";
import { fetchText, PATIENCE_MS, startProgram, writeThroughFaults } from "./faults.ts";

type Urls = Record<"grpc" | "json", string>;

/** With max_fails=0, nginx sends calls to a member as soon as its port is open. It repeats no call that it has sent. */
async function startNginx({ endpoints }: Cluster): Promise<Urls> {
  const directory = directoryForTest();
  const [grpc, json] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const settings = `
    daemon off;
    master_process off;
    pid nginx.pid;
    events {}
    http {
      access_log off;
      ${["client_body", "fastcgi", "proxy", "scgi", "uwsgi"].map((name) => `${name}_temp_path ${name};`).join(" ")}
      upstream members { ${endpoints.map((endpoint) => `server ${endpoint} max_fails=0;`).join(" ")} }
      server { listen ${grpc} http2; keepalive_requests 1000000; location / { grpc_pass members; } }
      server { listen ${json}; location / { proxy_pass http://members; } }
    }`;
  writeFileSync(join(directory, "nginx.conf"), settings);
  startProgram("nginx", ["-p", directory, "-c", "nginx.conf", "-e", "stderr"], directory);
  await vi.waitFor(() => fetchText(`http://${json}/version`), PATIENCE_MS);
  return { grpc: `http://${grpc}`, json: `http://${json}` };
}

/** Each returns a function that puts a key. */
const WRITERS: Record<string, (urls: Urls) => (key: string) => Promise<unknown>> = {
  Rust({ grpc }) {
    const python = process.env.RUST_CLIENT_PYTHON || "no RUST_CLIENT_PYTHON: use npm test -- FILE";
    const { child } = startProgram(python, [join(import.meta.dirname, "rust_client.py"), grpc], directoryForTest());
    const results = createInterface(child.stdout)[Symbol.asyncIterator]();
    return async (key) => {
      child.stdin.write(`${key}\n`);
      const { value = "the client has ended" } = await results.next();
      if (value !== "ok") throw new Error(value);
    };
  },
  JSON({ json }) {
    return (key) => fetchText(`${json}/v3/kv/put`, { method: "POST", body: JSON.stringify({ key: btoa(key) }) });
  },
};

test.each(Object.entries(WRITERS))("a %s client behind nginx writes through restarts and a kill", async (_, open) => {
  const cluster = await startForTest(3);
  const put = open(await startNginx(cluster));
  const { acknowledged, failures } = await writeThroughFaults(cluster, (n) => put(`key-${n}`));

  // When a server closes its port, the kernel resets the connections that it has not accepted yet. etcd loses such a call, too.
  const unexplained = failures.filter(
    ({ step, error }, at) => !(step.startsWith("stop") && /\b502\b/.test(error) && failures[at - 1]?.step !== step),
  );
  expect(unexplained).toEqual([]);
  for (const n of acknowledged) expect((await cluster.client().get(`key-${n}`))?.version, `key-${n}`).toBe(1);
});
