/** Root runs commands on the files of a member that has its own user. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { giveEntries } from "../../../src/platform/process/file-owner.ts";
import { openDirectory } from "../../../src/server/archive/thread/directory.ts";
import { temporaryDirectory } from "../../embed/fixtures.ts";
import { quorate, startCluster } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { freePort } from "../../support/ports.ts";
import { until } from "../../support/until.ts";
import { snapshotOf } from "./saved-state.ts";
import { typed } from "./terminal.ts";

const USER = 4_321;

function folderOfUser(path = temporaryDirectory()): string {
  fs.mkdirSync(path, { recursive: true });
  fs.chownSync(path, USER, USER);
  return path;
}

const namesIn = (folder: string): string[] => fs.readdirSync(folder, { recursive: true, encoding: "utf8" });
const foreignIn = (folder: string): string[] =>
  namesIn(folder).filter((name) => fs.lstatSync(join(folder, name)).uid !== USER);

async function restore(...flags: string[]): Promise<void> {
  const file = join(temporaryDirectory(), "saved.db");
  fs.writeFileSync(file, await snapshotOf(() => undefined));
  const { code, err } = await typed(["restore", file, ...flags]);
  expect(code, err).toBe(0);
  expect(err).toContain(`belong to the user with id ${USER}`);
}

test("a restore gives what it has created, and nothing else, to the owner of the directory", async () => {
  const [home, wal] = [folderOfUser(), folderOfUser()];
  fs.writeFileSync(join(home, "secret"), "");
  await restore(`--data-dir=${home}/deep/data`, `--wal-dir=${wal}`);
  expect([foreignIn(home), foreignIn(wal)]).toEqual([["secret"], []]);
});

test("heal and defrag work as the owner, with certificates that only root can read", async () => {
  const cluster = await startCluster(3);
  onTestFinished(() => cluster.destroy());
  await cluster.client().put("key", "value");
  const member = cluster.member(2);
  await member.kill("SIGTERM");
  const data = member.dataDir;
  fs.chmodSync(dirname(data), 0o755);
  execFileSync("chown", ["-R", `${USER}:${USER}`, data]);
  const certs = temporaryDirectory();
  await typed(["certs", "--dir", certs, "m1=db1"]);
  const ca = join(certs, "m1/ca.crt");
  const succeed = async (...words: string[]): Promise<void> => {
    const { code, stderr } = await run(quorate, words, { env: { ETCDCTL_CACERT: ca } });
    expect(code, stderr).toBe(0);
    expect(stderr).not.toContain("works as root");
    expect(foreignIn(data), words[0]).toEqual([]);
  };
  const heal = ["heal", ...member.flags, `--peer-trusted-ca-file=${ca}`, `--log-outputs=stderr,${data}/log`];
  await succeed("defrag", `--data-dir=${data}`);
  await succeed(...heal, `--endpoints=${cluster.member(0).endpoint}`);
  await succeed(...heal);
  fs.rmSync(`${data}/member`, { recursive: true });
  await succeed(...heal);
  await cluster.start([member]);
  expect((await cluster.client(member).range({ key: "key" })).count).toBe(1);
});

test("a heal that is killed leaves no file of root", async () => {
  const data = folderOfUser();
  const [own, absent] = [`https://127.0.0.1:${await freePort()}`, `https://127.0.0.1:${await freePort()}`];
  const flags = [
    `--data-dir=${data}`,
    "--name=a",
    `--initial-cluster=a=${own},b=${absent}`,
    `--initial-advertise-peer-urls=${own}`,
  ];
  await restore(...flags);
  const child = spawn(quorate, [
    "heal",
    ...flags,
    `--listen-peer-urls=${own}`,
    "--peer-auto-tls",
    `--log-outputs=${data}/log`,
  ]);
  onTestFinished(() => void child.kill("SIGKILL"));
  await until(
    "heal waits",
    () => fs.existsSync(`${data}/log`) && fs.readFileSync(`${data}/log`).includes("cannot heal yet"),
  );
  child.kill("SIGKILL");
  await once(child, "exit");
  expect(foreignIn(data)).toEqual([]);
});

test("adopt --back refuses, and commands that read a stopped member leave nothing", async () => {
  const data = folderOfUser();
  await restore(`--data-dir=${data}`);
  const before = namesIn(data);
  expect(await run(quorate, ["adopt", "--back", data])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(`id ${USER}`),
  });
  for (const name of ["inspect", "status", "hashkv"])
    expect(await typed([name, data]), name).toMatchObject({ code: 0 });
  expect([namesIn(data), foreignIn(data)]).toEqual([before, []]);
});

test.each([".parts", "0123456789abcdef"])("new objects of an archive go to the owner of %s", async (folder) => {
  const root = temporaryDirectory();
  folderOfUser(join(root, folder));
  await openDirectory(root).put("new/folder/object", Readable.from([Buffer.from("x")]));
  expect(foreignIn(root)).toEqual([]);
});

test("a member that runs as root keeps its archive from the owner of the mount", async () => {
  const root = folderOfUser();
  await openDirectory(root).put("object", Readable.from([Buffer.from("x")]));
  expect(foreignIn(root)).toEqual(namesIn(root));
});

test("new and renewed certificates stay with the owner of their directory", async () => {
  const dir = folderOfUser();
  for (const words of [["m1=db1", "--client=app"], ["--renew"], ["--rotate-ca=trust"]]) {
    expect(await typed(["certs", "--dir", dir, ...words])).toMatchObject({ code: 0 });
    expect(foreignIn(dir)).toEqual([]);
  }
});

test("a link does not give away a file of root", () => {
  const [home, other] = [folderOfUser(), temporaryDirectory()];
  for (const name of ["a", "b"]) fs.writeFileSync(join(other, name), "");
  fs.symlinkSync(other, join(home, "soft"));
  fs.linkSync(join(other, "a"), join(home, "hard"));
  expect(giveEntries(home, ["soft", "hard"])).toBe(false);
  expect(foreignIn(other)).toEqual(["a", "b"]);
});
