import { expect, onTestFinished, test, vi } from "vitest";
import { block, runRecorded, testThatBlocksRan } from "../manual/blocks.ts";
import { Site } from "./site.ts";

const PATIENT = { timeout: 120_000, interval: 2_000 };

test("the manual leads from three empty machines to a secure cluster under systemd", { timeout: 900_000 }, async () => {
  const site = await Site.create({ db1: "10.0.0.1", db2: "10.0.0.2", db3: "10.0.0.3", desk: "10.0.0.9" });
  const [desk, db1, db2, db3] = [
    await site.add("desk"),
    await site.add("db1"),
    await site.add("db2"),
    await site.add("db3"),
  ];
  await site.serveBucket("backups", "your-key-id", "your-secret-key");
  onTestFinished(async ({ task }) => {
    if (task.result?.state === "fail") console.log(await db1.run("sudo journalctl --unit quorate --lines 30"));
  });
  const type = (text: string): Promise<string> => runRecorded(text, (script) => desk.run(script));
  const variables = block("export ETCDCTL_ENDPOINTS=https://10.0.0.1");
  const asRoot = (text: string): Promise<string> =>
    type(`${variables}\nexport ETCDCTL_DIAL_TIMEOUT=30s ETCDCTL_COMMAND_TIMEOUT=30s\n${text}`);
  const expectReady = async (): Promise<void> => expect(await type(block(":2381/readyz"))).toBe("ok\n".repeat(3));

  await type(block("$host:quorate.deb"));
  await type(block("certs --systemd"));
  await type(block("AWS_ACCESS_KEY_ID=your-key-id"));
  await type(block("$host:quorate-files"));
  await expectReady();
  const report = await vi.waitFor(() => asRoot(block(". certs/environment")), PATIENT);
  expect(report).toContain("The cluster is healthy: 3 members");
  expect(await asRoot(block("user add app --no-password"))).toMatch(/\nOK\n$/);

  const asApp = "ETCDCTL_CERT=certs/app/tls.crt ETCDCTL_KEY=certs/app/tls.key quorate";
  expect(await asRoot(`! ${asApp} put /other x 2>&1`)).toContain("permission denied");
  const health = "curl --silent --cacert certs/ca.crt https://10.0.0.1:2379/health";
  await desk.run(`${health} --cert certs/app/tls.crt --key certs/app/tls.key; ! ${health}`);
  const files = "/etc/quorate/db1/tls.key /etc/quorate/environment /var/lib/quorate/member";
  expect(await db1.run(`sudo stat -c '%U:%G %a' ${files}`)).toBe(
    "root:quorate 640\nroot:root 600\nquorate:quorate 700\n",
  );
  expect(await db1.run("systemctl show --value --property=CPUWeight quorate")).toBe("1000\n");
  expect(await db1.run("sudo journalctl --unit quorate --output cat")).toContain('"auto-compaction-retention":"8h"');

  await type(block("sudo tee /etc/quorate/"));
  const shown = await desk.run(
    "openssl s_client -connect 10.0.0.2:2379 -cert certs/app/tls.crt -key certs/app/tls.key",
  );
  expect(shown).toContain(await desk.run("cat certs/db2/tls.crt"));

  // The metric needs a minute, after which systemd would have ended a member that does not feed the watchdog.
  await vi.waitFor(
    () => db1.run("curl --silent 127.0.0.1:2381/metrics | grep '^quorate_core_wait_ratio [0-9]'"),
    PATIENT,
  );
  const restarts = "systemctl show --value --property=NRestarts quorate";
  expect(await db1.run(restarts)).toBe("0\n");

  // A killed member and a killed machine come back by themselves.
  await db1.run("sudo systemctl kill --signal=KILL quorate");
  await db2.kill();
  await db2.boot();
  await expect.poll(() => db1.run(restarts), PATIENT).toBe("1\n");
  for (const host of [db1, db2]) await vi.waitFor(() => host.run("systemctl is-active quorate"), PATIENT);

  await db3.run("sudo systemctl stop quorate; sudo rm -r /var/lib/quorate; sudo systemctl start quorate");
  const lastMember = (): Promise<string> => db3.run("systemctl show --property=InvocationID quorate");
  const before = await lastMember();
  await type(block("systemctl restart quorate || break"));
  expect(await lastMember()).not.toBe(before);
  await expectReady();
  const read = `ETCDCTL_ENDPOINTS=https://10.0.0.3:2379 ${asApp} get /app/greeting --print-value-only`;
  expect(await asRoot(read)).toBe("hello\n");
});

testThatBlocksRan(import.meta.url);
