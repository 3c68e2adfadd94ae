import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { expectAcknowledged } from "../support/agreement.ts";
import type { Cluster } from "../support/cluster.ts";
import { Load } from "../support/load.ts";
import { Machine, type Place, placesOf, release, version } from "./machine.ts";

/** Not in /etc/passwd. */
const USER = "54321";

const machine = new Machine();
let cluster: Cluster | undefined;
afterAll(async () => {
  await cluster?.destroy();
  machine.remove();
});

test("the file alone runs three members, etcdctl and etcdutl, without Node, root or a place for temporary programs", async () => {
  copyFileSync(join(release, "quorate"), machine.path("/usr/local/bin/quorate"));
  await machine.run(`for name in etcd etcdctl etcdutl; do ln -s quorate /usr/local/bin/$name; done
    install -d -o ${USER} -g ${USER} /data`);
  const places = await placesOf(["/data/m1", "/data/m2", "/data/m3"]);
  const [restored] = (await placesOf(["/data/restored"])) as [Place];
  for (const { dataDir, config } of [...places, restored]) machine.write(`/etc${dataDir}.yaml`, config);
  machine.harden("/data");
  const shell = (script: string): Promise<string> => machine.run(`cd /data\n${script}`, USER);
  const memberAt = (place: Place, program: string) =>
    machine.member(place, [program, "--config-file", `/etc${place.dataDir}.yaml`], USER);

  expect((await machine.try("command -v node")).code).toBe(1);
  expect((await machine.try("touch /file")).stderr).toContain("Read-only file system");
  expect((await machine.try("cp /bin/true /tmp && /tmp/true", USER)).stderr).toContain("Permission denied");
  expect(await shell("quorate --version")).toContain(version);

  cluster = machine.cluster(places.map((place, i) => memberAt(place, i === 0 ? "etcd" : "quorate")));
  await cluster.start();
  const statuses = cluster.members.map(({ pid }) => readFileSync(`/proc/${pid}/status`, "utf8"));
  expect(statuses.map((status) => /^Name:\t(.*)/.exec(status)?.[1])).toEqual(["etcd", "quorate", "quorate"]);
  for (const status of statuses) expect(status).toMatch(new RegExp(`^Uid:\\t${USER}\\b.*^CapEff:\\t0+$`, "ms"));

  const load = new Load([cluster.client(cluster.member(1))], 2, "load");
  await load.progress(200);
  const crashed = cluster.member(2);
  await crashed.kill("SIGKILL");
  await load.progress(200);
  await load.stop();
  crashed.start();
  await cluster.ready();
  await expectAcknowledged(cluster, load);

  const patience = "export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s";
  const session = await shell(`${patience} ETCDCTL_ENDPOINTS=${cluster.endpoints.join()}
    etcdctl put owner ann
    printf 'value("owner") = "ann"\\n\\nput owner bob\\n\\n\\n' | etcdctl txn
    etcdctl lock mutex echo locked
    etcdctl endpoint health 2>&1
    etcdctl user add root:secret && etcdctl user grant-role root root && etcdctl auth enable
    export ETCDCTL_USER=root:secret
    quorate get owner
    ETCDCTL_ENDPOINTS=${cluster.member(0).endpoint} etcdctl snapshot save backup.db`);
  expect(session).toContain("OK\nSUCCESS\n\nOK\nlocked\n");
  expect(session.match(/is healthy/g)).toHaveLength(3);
  expect(session).toContain("owner\nbob\n");
  for (const member of cluster.members) await member.kill("SIGTERM");

  const status = JSON.parse(await shell("etcdutl snapshot status backup.db --write-out=json")) as { revision: number };
  expect(status.revision).toBeGreaterThan(load.acknowledged.length);
  const peer = `http://127.0.0.1:${restored.peer}`;
  await shell(`etcdutl snapshot restore backup.db --data-dir ${restored.dataDir} --name m1 \\
    --initial-cluster m1=${peer} --initial-advertise-peer-urls ${peer}`);
  const member = memberAt(restored, "quorate");
  cluster.include(member);
  member.start();
  await member.ready();
  const read = `${patience}; etcdctl --endpoints ${member.endpoint} --user root:secret get owner`;
  expect(await shell(read)).toBe("owner\nbob\n");
});
