import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { relocate } from "../manual/addresses.ts";
import { runRecorded } from "../manual/blocks.ts";
import { quorate } from "./cluster.ts";
import { run } from "./etcdctl.ts";

/** Runs the examples of docs/command-line.md at the client ports of quorate1, 2 and 3, and checks the output. */
export async function typeSession(session: string, ports: readonly number[]): Promise<void> {
  const cwd = mkdtempSync(join(tmpdir(), "quorate-session-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  mkdirSync(join(cwd, "bin"));
  symlinkSync(quorate, join(cwd, "bin/quorate"));
  const places = ports.map((client) => ({ name: "", client, peer: 0 }));
  const env = {
    ETCDCTL_ENDPOINTS: `127.0.0.1:${ports[0]}`,
    ETCDCTL_DIAL_TIMEOUT: "60s",
    ETCDCTL_COMMAND_TIMEOUT: "60s",
  };
  // On a busy machine, the watch can need longer to start than the session sleeps. So this waits for its last event.
  const sleep = "sleep() { for _ in {1..600}; do grep -qx bob output && break; command sleep 0.1; done; }";
  const output = await runRecorded(session, async (text) => {
    const script = `${sleep}\n{\n${relocate(text, places, cwd)}\n} 2>&1 | tee output`;
    const { code, stdout } = await run("bash", ["-eu", "-o", "pipefail", "-c", script], {
      timeoutMs: 400_000,
      cwd,
      env,
    });
    expect(code, stdout).toBe(0);
    return stdout;
  });
  const expected = [
    'OK\n/services/web\n{"host":"10.0.0.7","port":8080}\n/services/web\n\nOK\nOK\n2\nOK\n',
    "keepalived with TTL(60)",
    "granted with TTL(60s), remaining(",
    "attached keys([/alive])",
    " revoked\nOK\nSUCCESS\n\nOK\n",
    "PUT\nowner\nann\nPUT\nowner\nbob\n",
    "3.6.14",
  ];
  for (const text of expected) expect(output).toContain(text);
  expect(output).toMatch(/ started . quorate1 ./);
  expect(output.match(/is healthy/g)).toHaveLength(3);
}
