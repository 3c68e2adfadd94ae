import { X509Certificate } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { parse } from "yaml";
import { typed } from "./terminal.ts";

let dir: string;
beforeEach(() => {
  dir = fs.mkdtempSync(join(tmpdir(), "quorate-certs-"));
  return () => fs.rmSync(dir, { recursive: true });
});

const at = (file: string): string => join(dir, file);
const read = (file: string): string => fs.readFileSync(at(file), "utf8");
const certificate = (file: string) => new X509Certificate(read(file));
const attempt = (line: string, day = "2030-01-01") =>
  typed(["certs", "--dir", dir, ...line.split(" ")], { wallTime: () => `${day}T12:00:00Z` });

async function certs(line: string, day?: string): Promise<string> {
  const { code, out, err } = await attempt(line, day);
  expect({ code, err }).toEqual({ code: 0, err: "" });
  return out;
}

function contents(): Record<string, string> {
  const names = fs.readdirSync(dir, { recursive: true, encoding: "utf8" }).sort();
  return Object.fromEntries(names.filter((name) => fs.statSync(at(name)).isFile()).map((name) => [name, read(name)]));
}

test("a member has hosts and is no user; a client is a user, and has another CA", async () => {
  await certs("root=*.DB.svc,db.example.com.,10.0.0.1,[fd00::1] --client zoë@example.com,app");
  const [member, client] = [certificate("root/tls.crt"), certificate("zoë@example.com/tls.crt")];
  expect(member.subject).toBe("O=root");
  for (const host of ["db-7.db.svc", "db.example.com", "localhost"]) expect(member.checkHost(host)).toBeDefined();
  for (const address of ["10.0.0.1", "fd00::1", "127.0.0.1"]) expect(member.checkIP(address)).toBe(address);
  expect([client.subject, client.subjectAltName]).toEqual(["CN=zoë@example.com", undefined]);
  const { publicKey } = certificate("app/ca.crt");
  expect([member.verify(publicKey), client.verify(publicKey)]).toEqual([true, false]);
  expect(fs.readdirSync(at("root")).sort()).toEqual(["ca.crt", "tls.crt", "tls.key", "trusted-ca.crt"]);
});

test("only the owner can read keys and the password, which is not printed", async () => {
  expect(await certs("m1=db1 --client app")).not.toContain(read("root-password").trim());
  const secret = Object.keys(contents()).filter((file) => (fs.statSync(at(file)).mode & 0o777) === 0o600);
  expect(secret).toEqual(["app/tls.key", "ca.key", "client-ca.key", "m1/root-password", "m1/tls.key", "root-password"]);
});

test("a later member joins the first ones, also after their folders were moved away", async () => {
  await certs("m1=db1 m2=[fd00::2]:4000");
  for (const name of ["m1", "m2"]) fs.rmSync(at(name), { recursive: true });
  const before = contents();
  await certs("m3=db3:5000");
  expect(contents()).toMatchObject({ ...before, "m3/root-password": before["root-password"] });
  expect(parse(read("m3/quorate.yaml"))).toMatchObject({
    join: "https://db1:2380,https://[fd00::2]:4001",
    "listen-client-urls": "https://0.0.0.0:5000",
    "initial-advertise-peer-urls": "https://db3:5001",
  });
});

test("a renewal changes only the dates of certificates, up to the end of their CA", async () => {
  await certs("m1=db1,*.db.svc,fd00::1 --client app");
  fs.renameSync(at("app"), at("root"));
  const identity = (file: string) => {
    const { subject, issuer, subjectAltName, keyUsage, publicKey } = certificate(file);
    return [subject, issuer, subjectAltName?.split(", ").sort(), keyUsage, publicKey.export({ format: "jwk" })];
  };
  const files = ["m1/tls.crt", "root/tls.crt"];
  const [before, identities] = [contents(), files.map(identity)];
  expect(await certs("--renew --days 30", "2032-03-01")).toContain("for the user app, valid until 2032-03-31");
  expect(Object.keys(contents()).filter((file) => read(file) !== before[file])).toEqual(files);
  expect(files.map(identity)).toEqual(identities);
  await certs("--renew", "2039-12-01");
  expect(certificate("m1/tls.crt").validTo).toBe(certificate("ca.crt").validTo);
  expect((await attempt("--renew", "2040-01-01")).err).toContain("ca.crt expired on Dec 30");
});

test("naming a member again changes its hosts, and keeps its key and edited files", async () => {
  await certs("m1=db1");
  for (const file of ["m1/quorate.yaml", "m1/ca.crt"]) fs.appendFileSync(at(file), "# edited\n");
  const before = contents();
  expect(await certs("m1=db1,db.example.com")).toContain("not changed: check its addresses");
  expect(contents()).toEqual({ ...before, "m1/tls.crt": expect.any(String) });
  expect(certificate("m1/tls.crt").checkHost("db.example.com")).toBeDefined();
});

test.each([
  ["renew", 2, '"renew" is not NAME=HOST'],
  ["m1=a,m2=b", 2, "is not NAME=HOST"],
  ["m1=", 2, 'invalid host "" of m1'],
  ["m1=https://db1:2380", 2, "without a scheme"],
  ["m1=10.0.0.256", 2, "invalid host"],
  ["m1=2379", 2, "invalid host"],
  ["m1=db-*.svc", 2, "invalid host"],
  ["m1=0.0.0.0", 2, "at which others reach"],
  ["m1=db1:65535", 2, "from 1 to 65534"],
  ["--client ../app", 2, "invalid name"],
  ["app=db1 --client App", 2, "given twice"],
  ["m1=db1 --days 1y", 2, "--days must be"],
  ["--days 5", 2, "name a member"],
  ["--renew m1=db1", 2, "leave out either"],
  ["--renew", 1, "no certificates to renew"],
  ["--rotate-ca all", 2, "trust, sign or retire"],
  ["--rotate-ca sign --renew", 2, "leave out --renew"],
  ["--rotate-ca trust --days 5", 2, "no effect"],
  ["--rotate-ca trust", 1, "name their --dir"],
  ["--client ca.key", 1, "reserved"],
  ["m1=db1 m2=db1:2380", 1, "m1 and m2 would share a port"],
  ["--systemd m1=db1 m2=db1:4000", 1, "one member on each machine"],
  ["--systemd m1=db1:65534", 1, "PORT+2"],
])("%s is refused, and creates nothing", async (line, code, message) => {
  expect(await attempt(line)).toEqual({ code, out: "", err: expect.stringContaining(message) });
  expect(fs.readdirSync(dir)).toEqual([]);
});

test.each([
  ["ca.crt is missing", () => fs.rmSync(at("ca.crt"))],
  ["ca.key is missing", () => fs.rmSync(at("ca.key"))],
  ["quorate.yaml cannot be read", () => fs.appendFileSync(at("m1/quorate.yaml"), "a: [")],
  ["founders is missing", () => fs.rmSync(at("founders"))],
  ["ca.key holds no private key", () => fs.truncateSync(at("ca.key"), 50)],
  ["ca.key is not the key of ca.crt", () => fs.copyFileSync(at("client-ca.key"), at("ca.key"))],
  ["is not this command's CA for members", () => fs.copyFileSync(at("client-ca.crt"), at("ca.crt"))],
  ["belongs to the client app", () => fs.renameSync(at("app"), at("m2"))],
])("nothing changes after the error: %s", async (message, damage) => {
  await certs("m1=db1 --client app");
  damage();
  const before = contents();
  expect(await attempt("m3=db3 m2=db2")).toEqual({ code: 1, out: "", err: expect.stringContaining(message) });
  expect(contents()).toEqual(before);
});

test("a further member gets the settings and files of the others, with its own paths", async () => {
  await certs("m1=db1 m2=db2");
  const added = `archive: s3://m1/x\nwal-dir: /wal\nlisten-metrics-urls: http://0.0.0.0:9\nforce-new-cluster: true\njoin-token-file: ${at("m1/token")}\n`;
  fs.appendFileSync(at("m1/quorate.yaml"), added);
  edit("m1/quorate.yaml", "m1.audit.log", "/log/m1.log");
  fs.writeFileSync(at("m1/token"), "secret", { mode: 0o600 });
  const out = await certs("m3=db3 m4=db1:4000");
  expect(out).toContain("m2/quorate.yaml differs in audit-log, archive");
  expect(parse(read("m3/quorate.yaml"))).toMatchObject({
    name: "m3",
    "data-dir": "m3.etcd",
    archive: "s3://m1/x",
    "audit-log": "/log/m3.log",
    "wal-dir": "/wal",
    "join-token-file": at("m3/token"),
    "peer-transport-security": { "key-file": at("m3/tls.key") },
  });
  expect([read("m3/token"), fs.statSync(at("m3/token")).mode & 0o777]).toEqual(["secret", 0o600]);
  expect(read("m4/quorate.yaml")).not.toMatch(/force-new|wal-dir|metrics/);
  expect(out).toContain("wal-dir was left out");
});

test.each([
  ["m1=db1", ["root-password", "m1/root-password"]],
  ["m1=db1", ["root-password", "m1"]],
  ["pods=*.db.svc", []],
])("a further member gets no invented password: %s without %j", async (first, deleted) => {
  await certs(first);
  for (const file of deleted) fs.rmSync(at(file), { recursive: true });
  expect(await certs("m2=db2")).not.toContain("password");
  expect(Object.keys(contents()).join()).not.toContain("password");
  expect(contents()["m2/quorate.yaml"] ?? "").not.toContain("password");
});

test("a rotation refuses a skipped step, allows a repeated one, and keeps old keys and other CAs", async () => {
  const refused = (step: string, message: string) => expectRefusal(`--rotate-ca ${step}`, message);
  await certs("m1=db1 --client app");
  const old = contents();
  fs.appendFileSync(at("app/ca.crt"), read("client-ca.crt"));
  for (const step of ["sign", "retire"]) await refused(step, "must begin with --rotate-ca trust");
  await certs("--rotate-ca trust");
  const trusting = contents();
  fs.writeFileSync(at("m1/ca.crt"), read("old-ca.crt"));
  await refused("sign", "m1/ca.crt lacks the new CA");
  await certs("--rotate-ca trust");
  expect(contents()).toEqual(trusting);
  await certs("m2=db2");
  await refused("retire", "first run --rotate-ca sign");
  for (const line of ["--rotate-ca sign", "--rotate-ca trust", "--rotate-ca sign", "--renew"]) await certs(line);
  fs.renameSync(at("new-client-ca.key"), at("away"));
  await refused("retire", "new-client-ca.key is missing");
  fs.renameSync(at("away"), at("new-client-ca.key"));
  await certs("--rotate-ca retire");
  await refused("retire", "it has finished");
  expect(read("app/ca.crt")).toBe(`${old["client-ca.crt"]}${trusting["new-ca.crt"]}`);
  expect(read("m2/trusted-ca.crt")).toBe(`${trusting["new-client-ca.crt"]}${trusting["new-ca.crt"]}`);
  expect(Object.values(contents())).toEqual(expect.arrayContaining([old["ca.key"], old["client-ca.key"]]));
});

test("a rotation replaces a CA that has expired and has lost its key", async () => {
  await certs("m1=db1");
  fs.rmSync(at("ca.key"));
  for (const step of ["trust", "sign", "retire"]) await certs(`--rotate-ca ${step}`, "2041-01-01");
  expect(await certs("--renew", "2041-01-01")).toContain("valid until 2042-01-01");
});

const edit = (file: string, from: string, to: string): void => fs.writeFileSync(at(file), read(file).replace(from, to));

async function expectRefusal(line: string, message: string, code = 1): Promise<void> {
  const before = contents();
  expect(await attempt(line)).toEqual({ code, out: "", err: expect.stringContaining(message) });
  expect(contents()).toEqual(before);
}

test("a rotation never presents a used key as new", async () => {
  expect(await certs("m1=db1")).toContain("These files create a new cluster");
  const retired = read("ca.key");
  expect(await certs("--rotate-ca trust")).not.toContain("No CA");
  await certs("--rotate-ca sign");
  expect(await certs("--rotate-ca trust")).toMatch(/^No CA was created.*finish it.*rotate again/s);
  await certs("--rotate-ca retire");
  for (const key of [retired, read("ca.key"), read("client-ca.key")]) {
    fs.writeFileSync(at("new-ca.key"), key);
    await expectRefusal("--rotate-ca trust", "new-ca.key is the key of a current or retired CA");
  }
});

test.each(["m1/ca.crt", "m1/trusted-ca.crt"])("no certificate is issued beside a stale %s", async (file) => {
  await certs("m1=db1");
  const stale = read(file);
  for (const step of ["trust", "sign"]) await certs(`--rotate-ca ${step}`);
  fs.writeFileSync(at(file), stale);
  for (const line of ["--renew", "m1=db1"]) await expectRefusal(line, `${file} lacks the new CA: first run`);
  for (const line of ["--rotate-ca trust", "--renew", "--rotate-ca retire"]) await certs(line);
  fs.writeFileSync(at(file), stale);
  await expectRefusal("--renew", `${file} lacks the new CA: first replace`);
});

test.each(["m1", "renamed"])(
  "a further member gets no path or key of the member %s in a renamed folder",
  async (name) => {
    await certs("m1=db1");
    edit("m1/quorate.yaml", "name: m1", `name: ${name}\njoin-token-file: ${at("m1/join-token")}`);
    edit("m1/quorate.yaml", "tls.key", "public.key");
    fs.writeFileSync(at("m1/public.key"), "secret");
    fs.renameSync(at("m1"), at("m1.old"));
    const out = await certs("m3=db3");
    expect(read("m3/quorate.yaml")).not.toMatch(/\bm1\b/);
    expect(fs.existsSync(at("m3/public.key"))).toBe(false);
    expect(out).toContain(`give m3 its own ${at("m3/public.key")}`);
    expect(out).toContain(`copy the join-token of another member to ${at("m3/join-token")}`);
  },
);

test.each([1, 2])("a further member on the host of m%i does not share its data directory", async (n) => {
  await certs("m1=db1 m2=db2");
  for (const name of ["m1", "m2"]) edit(`${name}/quorate.yaml`, `${name}.etcd`, "/data");
  const out = await certs(`m3=db${n}:4000`);
  expect(out).toContain(`data-dir was left out, because m${n} uses it`);
  expect(out).not.toContain("differs");
  expect(read("m3/quorate.yaml")).not.toContain("data-dir");
});

test.each(["m1", "quorate", "audit"])(
  "the files for systemd have the unit's paths, also for a member after %s",
  async (first) => {
    for (const [name, line] of [
      [first, `--systemd ${first}=db1`],
      ["z2", "z2=db2"],
      ["z3", "--systemd z3=db3"],
    ] as const) {
      expect(await certs(line)).toContain("systemctl enable");
      expect(parse(read(`${name}/quorate.yaml`))).toMatchObject({
        "data-dir": "/var/lib/quorate",
        "audit-log": "/var/log/quorate-audit/audit.log",
        "auto-compaction-retention": "8h",
        "auto-compaction-before-quota": true,
        "listen-metrics-urls": "http://127.0.0.1:2381",
        "root-password-file": `/etc/quorate/${name}/root-password`,
        "peer-transport-security": { "key-file": `/etc/quorate/${name}/tls.key` },
      });
      expect(read(`${name}/root-password`)).toBe(read("root-password"));
    }
  },
);

test("each member has an audit log of its own, also a further one on the same host", async () => {
  await certs("m1=db1 m2=db1:3000");
  expect(await certs("m3=db1:4000")).not.toMatch(/left out|differs/);
  for (const name of ["m1", "m2", "m3"])
    expect(parse(read(`${name}/quorate.yaml`))["audit-log"]).toBe(`${name}.audit.log`);
});

test("--systemd refuses files with other paths, and its advice works", async () => {
  await certs("m1=db1");
  for (const member of ["m1=db1", "m2=db2"]) await expectRefusal(`--systemd ${member}`, "delete each quorate.yaml");
  fs.rmSync(at("m1/quorate.yaml"));
  await certs("--systemd m1=db1");
  expect(read("m1/quorate.yaml")).toContain("root-password-file: /etc/quorate/m1/root-password");
});

test("a later member does not begin to compact the history of an existing cluster", async () => {
  const SETTING = "auto-compaction-before-quota";
  await certs("a=db1");
  await certs("b=db2");
  expect(parse(read("b/quorate.yaml"))[SETTING]).toBe(true);
  for (const name of "ab") fs.rmSync(at(`${name}/quorate.yaml`));
  await certs("c=db3");
  await certs("c=db3 d=db4");
  for (const name of "cd") expect(read(`${name}/quorate.yaml`)).not.toContain(SETTING);
});

test("replicas are no founders, and no later member inherits a role or a priority", async () => {
  const first = "a=db1 b=db2 c=db3 --replica a --leader-priority a=5,c=0";
  await certs(first);
  expect(await certs("d=db4 e=db5 --replica e")).not.toContain("differs");
  await certs(first);
  const files = [..."abcde"].map((name) => parse(read(`${name}/quorate.yaml`)));
  expect(files.map(({ replica }) => replica)).toEqual([true, undefined, undefined, undefined, true]);
  expect(files.map((file) => file["leader-priority"])).toEqual([5, undefined, 0, undefined, undefined]);
  for (const file of files) expect(file.join).toBe("https://db2:2380,https://db3:2380");
  for (const file of files) expect(file.standby).toBe("https://db1:2380");
});

test("a role that would have no effect is refused", async () => {
  await expectRefusal("a=db1 --replica a", "replicas cannot create a cluster");
  await certs("a=db1");
  await expectRefusal("a=db1 --replica a", 'write "replica: true" into it');
  await expectRefusal("b=db2 --replica c", '--replica names "c"', 2);
  await expectRefusal("b=*.db --replica b", "without a wildcard", 2);
  await expectRefusal("b=db2 --leader-priority b=1001", "from 0 to 1000", 2);
  await expectRefusal("b=db2 --leader-priority b=1,b=2", "names b twice", 2);
  fs.writeFileSync(at("a/quorate.yaml"), "name: a\n");
  await expectRefusal("b=db2 --replica b", 'a replica needs "join"');
});

test.each([
  ["10.0.0.1", "http://127.0.0.1:9,http://10.0.0.1:9", "10.0.0.4", "http://127.0.0.1:9,http://10.0.0.4:9"],
  ["10.0.0.1", "http://10.0.0.1:9", "[fd00::4]", "http://[fd00::4]:9"],
  ["10.0.0.1", "http://0.0.0.0:9", "db4", "http://0.0.0.0:9"],
  ["127.0.0.1", "http://127.0.0.1:9", "10.0.0.4", "http://127.0.0.1:9"],
  ["10.0.0.1", "http://10.0.0.1:9", "db4", undefined],
  ["10.0.0.1", "http://10.0.0.1:9", "192.0.2.4", undefined],
  ["db1", "http://10.0.0.1:9", "db4", undefined],
  ["db1", "http://db1:9", "192.0.2.4", undefined],
])("after a member at %s that listens on %s, one at %s listens on %s", async (first, urls, host, expected) => {
  const keys = ["listen-metrics-urls", "listen-client-http-urls"];
  await certs(`m1=${first}`);
  for (const key of keys) fs.appendFileSync(at("m1/quorate.yaml"), `${key}: ${urls}\n`);
  const out = await certs(`m4=${host}`);
  expect(keys.map((key) => parse(read("m4/quorate.yaml"))[key])).toEqual([expected, expected]);
  expect(out.includes("was left out")).toBe(expected === undefined);
});

test.each([2381, 12379])("a further member of --systemd with the port %d serves probes at PORT+2", async (port) => {
  await certs("--systemd m1=10.0.0.1");
  await certs(`m2=10.0.0.2:${port}`);
  expect(parse(read("m2/quorate.yaml"))["listen-metrics-urls"]).toBe(`http://127.0.0.1:${port + 2}`);
});
