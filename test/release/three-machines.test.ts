import { expect, onTestFinished, test, vi } from "vitest";
import { block, runRecorded, testThatBlocksRan } from "../manual/blocks.ts";
import { warningsIn } from "../support/warnings.ts";
import { type Host, Site } from "./site.ts";

const PATIENT = { timeout: 120_000, interval: 2_000 };
const SLOW = { timeout: 900_000 };
/** Members that start one after the other miss their peers for a moment. No setting prevents that. */
const ABOUT_PEERS = /^cannot join yet$|remote peer|^peer became inactive|sender not found$/;

const logOf = (host: Host): Promise<string> => host.run("sudo journalctl --unit quorate --output cat");

async function bootMachines() {
  const site = await Site.create({ db1: "10.0.0.1", db2: "10.0.0.2", db3: "10.0.0.3", desk: "10.0.0.9" });
  const [desk, db1, db2, db3] = [
    await site.add("desk"),
    await site.add("db1"),
    await site.add("db2"),
    await site.add("db3"),
  ];
  onTestFinished(async ({ task }) => {
    if (task.result?.state === "fail") console.log(await db1.run("sudo journalctl --unit quorate --lines 30"));
  });
  const type = (text: string): Promise<string> => runRecorded(text, (script) => desk.run(script));
  const variables = block("export ETCDCTL_ENDPOINTS=https://10.0.0.1");
  const asRoot = (text: string): Promise<string> =>
    type(`${variables}\nexport ETCDCTL_DIAL_TIMEOUT=30s ETCDCTL_COMMAND_TIMEOUT=30s\n${text}`);
  const expectReady = async (): Promise<void> => expect(await type(block("--retry 5"))).toBe("ok\n".repeat(3));
  return { site, desk, db1, db2, db3, type, asRoot, expectReady };
}

test("the manual leads from three empty machines to a secure cluster under systemd", SLOW, async () => {
  const { site, desk, db1, db2, db3, type, asRoot, expectReady } = await bootMachines();
  await site.serveBucket("backups", "your-key-id", "your-secret-key");
  await type(block("$host:quorate.deb"));
  await type(block("certs --systemd"));
  await type(block("AWS_ACCESS_KEY_ID=your-key-id"));
  await type(block("$host:quorate-files"));
  await expectReady();
  const report = await vi.waitFor(() => asRoot(block(". certs/environment")), PATIENT);
  expect(report).toContain("The cluster is healthy: 3 members");
  for (const host of [db1, db2, db3])
    expect(warningsIn(await logOf(host)).filter((text) => !ABOUT_PEERS.test(text))).toEqual([]);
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
  expect(await logOf(db1)).toContain('"auto-compaction-retention":"8h"');

  await type(block("sudo tee /etc/quorate/$host/tls.crt"));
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

  await asRoot("ETCDCTL_ENDPOINTS=https://10.0.0.3:2379 quorate put /audited x");
  await db3.run("sudo systemctl stop quorate; sudo rm -r /var/lib/quorate; sudo systemctl start quorate");
  const lastMember = (): Promise<string> => db3.run("systemctl show --property=InvocationID quorate");
  const before = await lastMember();
  await type(block("systemctl restart quorate || break"));
  expect(await lastMember()).not.toBe(before);
  await expectReady();
  const read = `ETCDCTL_ENDPOINTS=https://10.0.0.3:2379 ${asApp} get /app/greeting --print-value-only`;
  expect(await asRoot(read)).toBe("hello\n");
  expect(await db3.run("sudo quorate audit --key /audited /var/log/quorate-audit/audit.log")).toMatch(/root.*audited/);
});

test("the archive can be in a shared directory, also with a strict unit and a late mount", SLOW, async () => {
  const { db1, db2, db3, type, asRoot, expectReady } = await bootMachines();
  const hosts = [db1, db2, db3];
  const onAll = (script: string): Promise<string[]> => Promise.all(hosts.map((host) => host.run(script)));
  const expectArchived = (keys: number): Promise<void> =>
    vi.waitFor(async () => {
      expect(await type(block("sudo -u quorate quorate archive verify"))).toContain(`Keys: ${keys},`);
      expect(await asRoot("quorate doctor")).toContain("The cluster is healthy: 3 members");
    }, PATIENT);

  await db2.run("sudo useradd --system other");
  await type(block("$host:quorate.deb"));
  expect(await db2.run("id -u quorate")).not.toBe(await db1.run("id -u quorate"));
  await onAll(`
    echo '/srv/share /mnt/backups none bind,noauto' | sudo tee --append /etc/fstab
    sudo mkdir /mnt/backups /etc/systemd/system/quorate.service.d
    printf '%s\\n' '[Service]' ProtectSystem=strict ProtectHome=yes PrivateTmp=yes ReadWritePaths=/mnt/backups |
      sudo tee /etc/systemd/system/quorate.service.d/override.conf
    sudo systemctl daemon-reload
    sudo mount /mnt/backups`);
  await type(block("certs --systemd"));
  await type(block("usermod --uid"));

  await onAll("sudo umount /mnt/backups");
  await type(block("$host:quorate-files"));
  const logs = async (): Promise<string> => (await Promise.all(hosts.map(logOf))).join("");
  await expect.poll(logs, PATIENT).toMatch(/cannot join yet.*mount or create it/);
  await onAll("sudo mount /mnt/backups");
  await expectReady();
  await asRoot("quorate put first x");
  await expectArchived(1);
  const modes = "sudo find /mnt/backups/prod -ignore_readdir_race -printf '%y %U %m\\n' | sort --unique";
  expect(await db2.run(modes)).toBe("d 2379 700\nf 2379 600\n");

  await onAll("sudo systemctl stop quorate; sudo umount /mnt/backups");
  await onAll("sudo systemctl start quorate");
  await asRoot("quorate put second x");
  await expect.poll(() => asRoot("! quorate doctor"), PATIENT).toContain("The archive cannot be used");
  await onAll("sudo mount /mnt/backups");
  await expectArchived(2);
  await onAll("sudo systemctl restart quorate");
  await asRoot("quorate put third x");
  await expectArchived(3);
  const audited = await onAll("sudo cat /var/log/quorate-audit/audit.log");
  expect(audited.join("")).toContain('"put":["third"]');
});

testThatBlocksRan(import.meta.url);
