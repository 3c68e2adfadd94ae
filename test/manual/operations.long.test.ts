/** The operating pages, on the cluster of docs/three-machines.md. Each test continues where the previous one ended. */
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { block, testThatBlocksRan } from "./blocks.ts";
import { Machines } from "./machines.ts";

const PATIENT = { timeout: 60_000, interval: 1_000 };

let machines: Machines;

beforeAll(async () => {
  machines = await Machines.create();
});
afterAll(() => machines.destroy());

const type: Machines["type"] = (text, edit) => machines.type(text, edit);
const eventually = (text: string): Promise<string> => vi.waitFor(() => type(text), PATIENT);
const only = (host: string) => (text: string) => text.replace("db1 db2 db3", host);
const valueAt = (n: number, key: string): Promise<string> =>
  type(`quorate get ${key} --print-value-only --endpoints 10.0.0.${n}:2379`);

async function startMembers(hosts: string): Promise<string> {
  await type(block("$host:quorate-files"), only(hosts));
  return await type(block("--retry 5"), only(hosts));
}

/** Returns the revision of the write, when the archive has it. */
async function writeAndArchive(command: string): Promise<string> {
  const { revision } = JSON.parse(await type(`${command} --write-out=json`)).header;
  const verify = () => type(block("sudo -u quorate quorate archive verify"));
  await expect.poll(verify, PATIENT).toContain(`revision ${revision} at`);
  return String(revision);
}

function expectEqualHashes(output: string): void {
  const hashes = output.match(/(?<=127\.0\.0\.\d:\d+, )\d+/g) ?? [];
  expect(hashes, output).toEqual([hashes[0], hashes[0], hashes[0]]);
}

describe("three machines", { timeout: 600_000 }, () => {
  test("set up", async () => {
    await type(block("certs --systemd db1="));
    await type(block("usermod --uid"));
    expect(await startMembers("db1 db2 db3")).toBe("ok\n".repeat(3));
    await type(block("export ETCDCTL_ENDPOINTS=https://10.0.0.1"));
    expect(await type(block("user add app --no-password"))).toMatch(/\nOK\n$/);
    await eventually(block("sudo -u quorate quorate archive verify"));
  });

  test("monitor", async () => {
    expect(await eventually("quorate doctor")).toContain("The cluster is healthy: 3 members");
    const output = await type(block(":2381/health"));
    expect(output).toMatch(/^ok\n.*"health":"true"/s);
    expectEqualHashes(output);
  });

  test("bring keys back, without and with the archive", async () => {
    // The archive knows the time of a write only to a second, but it has that time once it has the write.
    const revision = await writeAndArchive("quorate put /config/db one");
    const time = new Date().toISOString();
    await type("quorate del /config/db");
    await type(block("before.yaml"), (text) => `${text.replace("120", revision)} --yes`);
    expect(await valueAt(1, "/config/db")).toBe("one\n");

    await writeAndArchive("quorate del /config/db");
    const edit = (text: string): string => text.replace('"10m ago"', `${time} --yes`);
    expect(await vi.waitFor(() => type(block("scp -r certs/root"), edit), PATIENT)).toContain("Recovered 1 key");
    expect(await valueAt(1, "/config/db")).toBe("one\n");
  });

  test("upgrade, or change the settings", async () => {
    await type(block("systemctl restart quorate || break"));
    expect(await type(block("ssh db1 curl --fail http://127.0.0.1:2381/readyz"))).toMatch(/^ok\n/);
    expectEqualHashes(await type(block("/readyz\nquorate endpoint hashkv")));
  });

  test("renew", async () => {
    const former = await type("cat certs/db2/tls.crt");
    await type(block("sudo tee /etc/quorate/$host/tls.crt"));
    const shown = await type(
      "true | openssl s_client -connect 10.0.0.2:2379 -cert certs/app/tls.crt -key certs/app/tls.key",
    );
    expect(shown).toContain(await type("cat certs/db2/tls.crt"));
    expect(shown).not.toContain(former);
  });

  test("rotate the CAs", async () => {
    const doctor = block("doctor --cacert certs/ca.crt");
    for (const [step, check] of [
      [block("--rotate-ca trust"), doctor],
      [block("--rotate-ca sign"), block("--cacert certs/new-ca.crt")],
      [block("--rotate-ca retire"), doctor],
    ] as const) {
      await type(step);
      await type(block("for file in ca.crt"));
      await eventually(check);
    }
  });

  test("grow and shrink", async () => {
    await type("quorate certs db4=10.0.0.4");
    expect(await startMembers("db4")).toBe("ok\n");
    expect(await valueAt(4, "/app/greeting")).toBe("hello\n");
    await eventually(block("member remove db4"));
    await type("ssh db4 sudo systemctl stop quorate");
    expect(await type("quorate member list")).not.toContain("db4");
  });

  test("replace a machine", async () => {
    await machines.replace("db3");
    expect(await startMembers("db3")).toBe("ok\n");
    expect(await valueAt(3, "/app/greeting")).toBe("hello\n");
  });

  test("restore a snapshot, and heal the other members", async () => {
    await type(block("snapshot save backup.db"));
    await type("quorate put later 1\nscp -r backup.db db1:");
    await type("for host in db1 db2 db3; do ssh $host sudo systemctl stop quorate; done");
    // The flag and the answer replace the reader's confirmations at a terminal.
    const confirmedOn = async (host: string, text: string): Promise<void> => {
      await type(text, () => `ssh ${host} sudo ${text} --discard-own-data <<<y`);
      await type(`ssh ${host} sudo systemctl start --no-block quorate`);
    };
    await confirmedOn("db1", block("restore backup.db --config-file"));
    for (const host of ["db2", "db3"]) {
      await confirmedOn(host, block("quorate heal"));
      await type(`ssh ${host} sudo systemctl start quorate`);
    }
    expect(await valueAt(3, "/app/greeting")).toBe("hello\n");
    expect(await valueAt(3, "later")).toBe("");
  });
});

testThatBlocksRan(import.meta.url);
