/** Each version of etcd, with the settings of each installer, ends as Quorate with all data. No member ever dies. */
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { digestOf } from "../e2e/backup/data-moves.ts";
import { type MemberProcess, quorate } from "../support/cluster.ts";
import { etcdctl, run } from "../support/etcdctl.ts";
import { type Installation, install } from "./installation.ts";
import { ETCDS, type Installer, SETUPS } from "./setups.ts";

vi.setConfig({ testTimeout: 900_000 });

const INSTALLERS = Object.keys(SETUPS) as Installer[];
const ADOPTABLE = ["3.5", "3.6", "3.7"] as const;

test.each(ADOPTABLE.flatMap((version) => INSTALLERS.map((installer) => [version, installer] as const)))(
  "etcd %s of %s is replaced in place",
  async (version, installer) => {
    const installation = await install(version, installer);
    await installation.expectVersion(version);
    await adoptAll(installation);
    await installation.expectVersion(version);
    await installation.expectAllData();
  },
);

test.each([
  ["Kubespray", "an upgrade", upgradeAndAdopt],
  ["kubeadm", "a snapshot", restoreSnapshot],
  ["Debian", "an import", importDirectory],
  ["Bitnami", "an import", importDirectory],
] as const)("etcd 3.4 of %s is refused, and moves by %s", async (installer, _, move) => {
  const installation = await install("3.4", installer);
  await installation.expectVersion("3.4");
  await expectRefusal(installation, installation.cluster.member(0));
  await move(installation);
  await installation.expectAllData();
});

function check({ tlsFlags }: Installation, { dataDir }: MemberProcess) {
  return run(quorate, ["adopt", "--check", dataDir, ...tlsFlags]);
}

/** Both programs lead each mixed cluster, because a leader decides what reaches the log. */
async function adoptAll(installation: Installation): Promise<void> {
  const { cluster } = installation;
  for (const [place, etcd] of cluster.members.entries()) {
    await installation.expectHealthyUnder(etcd);
    await etcd.kill(place === 1 ? "SIGKILL" : "SIGTERM");
    const report = await check(installation, etcd);
    expect(report).toMatchObject({ code: 0, stdout: expect.stringContaining("reports version") });
    const adopted = installation.replace(etcd, quorate, "--adopt-etcd");
    await cluster.start([adopted]);
    await installation.expectHealthyUnder(adopted);
  }
  await installation.stopClients();
}

async function expectRefusal(installation: Installation, etcd: MemberProcess): Promise<void> {
  const refusal = /runs etcd 3\.4.*quorate import/;
  await installation.expectHealthyUnder(etcd);
  await etcd.kill("SIGTERM");
  const before = await digestOf(etcd.dataDir);
  expect(await check(installation, etcd)).toMatchObject({ code: 1, stdout: expect.stringMatching(refusal) });
  expect(await etcd.variant(["--adopt-etcd"], quorate).failToStart()).toMatch(refusal);
  expect(await digestOf(etcd.dataDir)).toBe(before);
  await installation.cluster.start([etcd]);
  await installation.expectHealthyUnder(etcd);
}

async function upgradeAndAdopt(installation: Installation): Promise<void> {
  const { cluster } = installation;
  for (const [place, old] of cluster.members.entries()) {
    await old.kill("SIGTERM");
    const upgraded = installation.replace(old, ETCDS["3.5"]);
    await cluster.start([upgraded]);
    if (place === 1) await expectRefusal(installation, upgraded);
  }
  await installation.expectVersion("3.5");
  await adoptAll(installation);
}

async function restoreSnapshot(installation: Installation): Promise<void> {
  const { cluster, urlOf, tlsFlags } = installation;
  const file = join(cluster.directory, "backup.db");
  await installation.stopClients();
  await etcdctl([urlOf(cluster.member(0))], ...tlsFlags, "snapshot", "save", file);
  await continueFrom(installation, "restore", file);
}

async function importDirectory(installation: Installation): Promise<void> {
  await installation.stopClients();
  await continueFrom(installation, "import", installation.cluster.member(0).dataDir);
}

async function continueFrom({ cluster, replace }: Installation, command: string, source: string): Promise<void> {
  await Promise.all(cluster.members.map((etcd) => etcd.kill()));
  for (const etcd of cluster.members) {
    const dataDir = `--data-dir=${etcd.dataDir}.quorate`;
    const identity = etcd.flags.filter((flag) => /^--(name=|initial-)/.test(flag));
    expect(await run(quorate, [command, source, dataDir, "--bump-revision=0", ...identity])).toMatchObject({ code: 0 });
    replace(etcd, quorate, dataDir);
  }
  await cluster.start();
}
