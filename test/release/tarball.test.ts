import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { block, testThatBlocksRan } from "../manual/blocks.ts";
import type { Cluster } from "../support/cluster.ts";
import { Machine, placeOfSample, release, version } from "./machine.ts";
import { Systemd } from "./systemd.ts";

const name = `quorate-${version}-linux-${process.arch}`;
const machine = new Machine();
let cluster: Cluster | undefined;
afterAll(async () => {
  await cluster?.destroy();
  machine.remove();
});

test("the tarball has one folder, whose files belong to root and can be read by all", () => {
  const listing = execFileSync("tar", ["-tvf", join(release, `${name}.tar.gz`)], { encoding: "utf8" });
  const entries = listing
    .trim()
    .split("\n")
    .map((line) => line.replace(/ +\d+ \S+ \S+ /, " "));
  expect(entries).toContain(`-rw-r--r-- root/root ${name}/docs/run.md`);
  const inFolder = /^(-rw-r--r--|drwxr-xr-x) root\/root [^/]+\/(native|bench|docs|monitoring)\/./;
  expect(entries.filter((entry) => !inFolder.test(entry))).toEqual([
    `drwxr-xr-x root/root ${name}/`,
    `-rw-r--r-- root/root ${name}/CHANGELOG.md`,
    `-rw-r--r-- root/root ${name}/LICENSE`,
    `-rw-r--r-- root/root ${name}/LICENSES.txt`,
    `-rw-r--r-- root/root ${name}/README.md`,
    `-rw-r--r-- root/root ${name}/SECURITY.md`,
    `drwxr-xr-x root/root ${name}/bench/`,
    `drwxr-xr-x root/root ${name}/docs/`,
    `lrwxrwxrwx root/root ${name}/etcd -> quorate`,
    `lrwxrwxrwx root/root ${name}/etcdctl -> quorate`,
    `lrwxrwxrwx root/root ${name}/etcdutl -> quorate`,
    `drwxr-xr-x root/root ${name}/monitoring/`,
    `drwxr-xr-x root/root ${name}/native/`,
    `-rwxr-xr-x root/root ${name}/quorate`,
    `-rw-r--r-- root/root ${name}/quorate.cdx.json`,
    `-rw-r--r-- root/root ${name}/quorate.service`,
    `-rw-r--r-- root/root ${name}/quorate.yaml`,
  ]);
});

test("the manual installs the tarball; its sample starts; the file can be replaced while the member runs", async () => {
  execFileSync("cp", ["--archive", release, machine.path("/mnt/release")]);
  const systemd = new Systemd(machine);
  expect(await machine.type(block("sha256sum --check"))).toContain(`${name}.tar.gz: OK`);
  const folder = `/mnt/release/${name}`;
  for (const part of ["Node.js", "classic-level"]) expect(machine.read(`${folder}/LICENSES.txt`)).toContain(part);

  // StateDirectory= of the unit does this.
  await machine.run("install -d -m 0700 -o quorate -g quorate /var/lib/quorate");
  const member = systemd.member(await placeOfSample(machine));
  cluster = machine.cluster([member]);
  member.start();
  await member.ready();
  const etcdctl = `${folder}/etcdctl --endpoints ${member.endpoint} --dial-timeout=60s --command-timeout=60s`;
  expect(await machine.run(`${etcdctl} put greeting hello`)).toBe("OK\n");

  expect(await machine.type(block("/usr/local/bin/quorate\nquorate --version"))).toContain(version);
  expect(await machine.run(`${etcdctl} get greeting`)).toBe("greeting\nhello\n");
  await member.kill("SIGTERM");
  member.start();
  await member.ready();
  expect(await machine.run(`${etcdctl} get greeting`)).toBe("greeting\nhello\n");
});

testThatBlocksRan(import.meta.url);
