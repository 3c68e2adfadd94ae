import { execFileSync } from "node:child_process";
import { copyFileSync, cpSync, existsSync, lstatSync, mkdirSync, readlinkSync, realpathSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test } from "vitest";
import { block, testThatBlocksRan } from "../manual/blocks.ts";
import { expectAcknowledged } from "../support/agreement.ts";
import type { Cluster, MemberProcess } from "../support/cluster.ts";
import { Load } from "../support/load.ts";
import { builtRelease, LAST_RELEASE } from "../support/released-version.ts";
import { Machine, type Place, placeOfSample, placesOf, prepared, release, version } from "./machine.ts";
import { OWN_UNIT, PACKAGED_UNIT, Systemd } from "./systemd.ts";

const PROGRAM = "/usr/lib/quorate/quorate";
const ENABLED = "/etc/systemd/system/multi-user.target.wants/quorate.service";
const file = `quorate_${version}_${process.arch === "x64" ? "amd64" : process.arch}.deb`;

let machine: Machine;
let systemd: Systemd;
let cluster: Cluster | undefined;
afterEach(async () => {
  await cluster?.destroy();
  cluster = undefined;
  machine.remove();
});

function createMachine(): void {
  machine = new Machine();
  machine.share(release, "/mnt/release");
  systemd = new Systemd(machine);
}

test("the package installs beside those of etcd and starts nothing; its sample starts; a purge leaves only the data", async () => {
  createMachine();
  const fields = execFileSync("dpkg-deb", ["--field", join(release, file)], { encoding: "utf8" });
  expect(fields).toMatch(/^Depends: .*libc6 \(>= 2\.\d+\).*libstdc\+\+6 \(>= /m);
  expect(fields.includes("libatomic1")).toBe(execFileSync("ldd", [join(release, "quorate")]).includes("libatomic"));

  expect(await machine.type(block("sudo apt install ./release/quorate_*.deb"))).toContain("No member was started");
  expect(systemd.newChanges()).toEqual([]);
  expect(await machine.run("stat -c '%U:%G %a' /var/lib/quorate; dpkg --verify quorate")).toBe("quorate:quorate 700\n");
  expect(machine.read("/usr/share/doc/quorate/copyright")).toContain("Node.js");
  await machine.run("cmp /usr/share/doc/quorate/quorate.cdx.json /mnt/release/quorate.cdx.json");
  // dpkg refuses to unpack a file that another package has.
  machine.share(prepared("QUORATE_ETCD_PACKAGES"), "/mnt/etcd");
  await machine.run("dpkg --unpack /mnt/etcd/*.deb");
  expect(lstatSync(machine.path("/usr/bin/etcdctl")).isFile()).toBe(true);

  const member = systemd.member(await placeOfSample(machine));
  cluster = machine.cluster([member]);
  member.start();
  systemd.supervise(member);
  await member.ready();
  const flags = `--endpoints=${member.endpoint} --dial-timeout=60s --command-timeout=60s`;
  const session = `etcdctl ${flags} put greeting hello; /usr/lib/quorate/etcdctl ${flags} get greeting`;
  expect(await machine.run(session)).toBe("OK\ngreeting\nhello\n");

  await machine.run(`mkdir -p $(dirname ${ENABLED}); ln -s ${PACKAGED_UNIT} ${ENABLED}; dpkg --purge quorate`);
  expect(member.running).toBe(false);
  expect(await member.exited()).toEqual({ code: null, signal: "SIGTERM" });
  const left = await machine.run("find /etc /usr /var/lib -iname '*quorate*'; ls /var/lib/quorate");
  expect(left).toBe("/var/lib/quorate\nmember\n");
});

test("only a new installation compacts before the quota: not an upgrade, and not an installation over data", async () => {
  createMachine();
  const SETTING = /^auto-compaction-before-quota: true$/m;
  const install = `dpkg --install /mnt/release/${file}`;
  // In earlier packages the settings were a conffile, which dpkg replaces unless it was edited.
  await machine.run(`dpkg-deb --raw-extract /mnt/release/${file} /tmp/older; cd /tmp/older
      grep -v ^auto-compaction usr/share/quorate/quorate.yaml >etc/quorate.yaml
      echo /etc/quorate.yaml >>DEBIAN/conffiles
      sed -i 's/^Version: .*/Version: 0.0.1/' DEBIAN/control
      dpkg-deb -Znone --build . /tmp/older.deb; dpkg --install /tmp/older.deb`);
  const older = machine.read("/etc/quorate.yaml");
  expect(older).not.toMatch(SETTING);
  await machine.run(install);
  expect(machine.read("/etc/quorate.yaml")).toBe(older);

  await machine.run("mkdir /var/lib/quorate/member; dpkg --purge quorate");
  expect(await machine.run(install)).toContain("auto-compaction-before-quota is off");
  expect(machine.read("/etc/quorate.yaml")).not.toMatch(SETTING);

  await machine.run(`rmdir /var/lib/quorate/member; dpkg --purge quorate; ${install}`);
  expect(machine.read("/etc/quorate.yaml")).toMatch(SETTING);
}, 400_000);

test("no acknowledged write is lost from a clone to the package, to a newer package, and through removal and purge", async () => {
  createMachine();
  await installClone();
  const places = await placesOf(["/var/lib/quorate", "/var/lib/m2", "/var/lib/m3"]);
  const [first] = places as [Place];
  // The first member is the service. The others stand for machines on which the same commands run at the same time.
  const configOf = (place: Place): string => (place === first ? "/etc/quorate.yaml" : `/etc/${place.name}.yaml`);
  for (const place of places) machine.write(configOf(place), place.config);
  await machine.run(`install -d -m 0700 -o quorate -g quorate ${places.map(({ dataDir }) => dataDir).join(" ")}`);

  const members = places.map((place) => systemd.member(place, configOf(place)));
  const running = machine.cluster(members);
  cluster = running;
  for (const member of members) member.start();
  systemd.supervise(running.member(0));
  await running.ready();
  const load = new Load(running.clients, 1, "load");
  await load.progress(100);

  const restartEach = async (): Promise<void> => {
    for (const [i, place] of places.entries()) {
      const old = members[i] as MemberProcess;
      await old.kill("SIGTERM");
      const member = systemd.member(place, configOf(place));
      members[i] = member;
      running.replace(old, member);
      member.start();
      if (place === first) systemd.supervise(member);
      await running.ready([member]);
      expect(programOf(member)).toMatch(new RegExp(`${PROGRAM}$`));
      await load.progress(100);
    }
    await expectAcknowledged(running, load);
  };
  const expectUndisturbed = async (): Promise<void> => {
    expect(members.map((member) => member.running)).toEqual([true, true, true]);
    expect(machine.read("/etc/quorate.yaml")).toBe(first.config);
    await load.progress(100);
  };

  // The package does not stop a member that it has not installed.
  const install = `dpkg --install /mnt/release/${file}`;
  await machine.run(`${install}; dpkg --remove quorate`);
  expect(systemd.newChanges()).toEqual([]);

  const advice = await machine.type(block("sudo dpkg --install"));
  expect(advice).toContain("Run: rm /usr/local/bin/quorate");
  expect(advice).toContain(`rm ${OWN_UNIT} && systemctl reenable quorate`);
  expect(systemd.newChanges()).toEqual(["reenable quorate"]);
  await expectUndisturbed();
  await restartEach();
  rmSync(machine.path("/usr/local/bin/node"));

  await machine.run(`dpkg-deb --raw-extract /mnt/release/${file} /tmp/newer
      sed -i 's/^Version: .*/&.1/' /tmp/newer/DEBIAN/control
      dpkg-deb -Znone --build /tmp/newer /tmp/newer.deb`);
  const upgrade = await machine.run("apt-get install /tmp/newer.deb");
  expect(upgrade.match(/^quorate: .*/gm)).toEqual([expect.stringContaining("still runs the previous version")]);
  expect(systemd.newChanges()).toEqual([]);
  for (const member of members) expect(programOf(member)).toMatch(/ \(deleted\)$/);
  await expectUndisturbed();
  await restartEach();

  await machine.run("dpkg --remove quorate");
  expect(members.map((member) => member.running)).toEqual([false, true, true]);
  expect(existsSync(machine.path(PROGRAM))).toBe(false);
  expect(machine.read("/etc/quorate.yaml")).toBe(first.config);
  await load.progress(100);

  const dataNow = (): Promise<string> => machine.run("id quorate; tar -c -C /var/lib quorate | sha256sum");
  const data = await dataNow();
  await machine.run("dpkg --purge quorate");
  expect(existsSync(machine.path("/etc/quorate.yaml"))).toBe(false);
  await load.progress(100);
  for (const member of members) await member.kill("SIGKILL");
  await machine.run(install);
  expect(await dataNow()).toBe(data);

  machine.write("/etc/quorate.yaml", first.config);
  for (const member of members) member.start();
  await running.ready();
  await load.progress(100);
  await load.stop();
  await expectAcknowledged(running, load);
}, 400_000);

/** Installs the last release as a clone, which was the only way to install 0.1. */
async function installClone(): Promise<void> {
  const clone = machine.path("/opt/quorate");
  const built = builtRelease(LAST_RELEASE);
  const packages = join(built, "node_modules");
  cpSync(built, clone, { recursive: true, verbatimSymlinks: true, filter: (path) => path !== packages });
  mkdirSync(join(clone, "node_modules"));
  machine.share(realpathSync(packages), "/opt/quorate/node_modules");
  copyFileSync(process.execPath, machine.path("/usr/local/bin/node"));
  await machine.run(`ln -s /opt/quorate/bin/quorate /usr/local/bin/quorate
    useradd --system quorate
    install -D -m 0644 /opt/quorate/systemd/quorate.service ${OWN_UNIT}`);
}

function programOf({ pid }: MemberProcess): string {
  return readlinkSync(`/proc/${pid}/exe`);
}

testThatBlocksRan(import.meta.url);
