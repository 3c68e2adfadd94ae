/** Every command for keys works for a user who may read and write only one prefix, on a real member of each program. */
import { dirname } from "node:path";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { catalogOf } from "../../../src/tools/cli/catalog.ts";
import { quorate } from "../../support/cluster.ts";
import { CommandSession, run } from "../../support/etcdctl.ts";
import { directoryForTest } from "../../support/fixtures.ts";
import { addUsers, describePrograms, oneMember } from "../../tools/console/servers.ts";

const NEW_LEASE = "id=$(quorate lease grant 600 | cut -d' ' -f2); quorate put /app/leased 1 --lease=$id";

/** For each command: a script, and a part of its output. At revision 2, the only key is /app/theme, with the value dark. */
const SCRIPTS: Readonly<Record<string, readonly [string, string]>> = {
  put: ["quorate put /app/a 1; quorate put /app/a 2 --prev-kv", "/app/a\n1\n"],
  get: ["quorate get --prefix /app/ --rev=2", "/app/theme\ndark\n"],
  del: ["quorate put /app/gone 1; quorate del --prefix /app/gone --any-prefix --prev-kv", "1\n/app/gone\n"],
  edit: ["VISUAL='echo typed >' quorate edit /app/edited; quorate get /app/edited", "typed"],
  txn: [`printf 'value("/app/theme") = "light"\\n\\nput /app/t 1\\n\\n\\n' | quorate txn`, "SUCCESS"],
  diff: ["quorate diff /app/ --rev=2; quorate diff /app/ --rev=2 --to=3", "- dark\n+ light\n"],
  dump: ["quorate dump /app/", "theme: light\n"],
  apply: [
    "quorate dump /app/ > file; quorate put /app/theme x; quorate put /app/x x; quorate apply /app/ file --delete --yes",
    "Changed 2 keys in one transaction",
  ],
  "lease grant": [NEW_LEASE, "OK"],
  "lease keep-alive": [`${NEW_LEASE}; quorate lease keep-alive --once $id`, "TTL(600)"],
  "lease timetolive": [`${NEW_LEASE}; quorate lease timetolive --keys $id`, "[/app/leased]"],
  "lease list": ["quorate lease list", "leases"],
  "lease revoke": [`${NEW_LEASE}; quorate lease revoke $id`, "revoked"],
  lock: ["quorate lock /app/lock echo inside", "inside"],
  space: ["quorate space /app/; quorate space", "Only the keys that this user may read"],
  recover: [
    "quorate snapshot save file --user=root:pw; quorate del /app/theme; quorate recover file --prefix=/app/ --yes",
    "Recovered 1 key.",
  ],
};

/** These commands run until they are stopped. */
const SESSIONS: Readonly<Record<string, readonly [readonly string[], string]>> = {
  watch: [["watch --prefix /app/ --rev=2 --prev-kv"], "light"],
  elect: [["elect /app/office ann", "elect --listen /app/office"], "\nann\n"],
};

test("no command for keys is left out", () => {
  const tasks = ["Read and write keys", "Use leases, locks and elections"];
  const names = catalogOf("quorate").flatMap(({ name, task }) => (tasks.includes(task) ? name : []));
  expect(Object.keys({ ...SCRIPTS, ...SESSIONS })).toEqual(expect.arrayContaining(names));
});

describePrograms("a user of one prefix", (binary) => {
  const site = oneMember(binary);

  beforeAll(async () => {
    const { client } = site;
    for (const value of ["dark", "light"]) await client.put("/app/theme", value);
    await client.put("/secret", "hidden");
    await addUsers(client, "root", "app");
    await client.access.allow("app", { level: "readwrite", range: { prefix: "/app/" } });
    await client.access.enable();
  });

  function shell(script: string) {
    const env = {
      ETCDCTL_ENDPOINTS: site.member.endpoint,
      ETCDCTL_USER: "app:pw",
      ETCDCTL_COMMAND_TIMEOUT: "60s",
      ETCDCTL_DIAL_TIMEOUT: "60s",
      PATH: `${dirname(quorate)}:${process.env["PATH"]}`,
    };
    return run("bash", ["-eu", "-o", "pipefail", "-c", script], { cwd: directoryForTest(), env });
  }

  function start(line: string): CommandSession {
    const session = new CommandSession(quorate, [site.member.endpoint], ["--user=app:pw", ...line.split(" ")]);
    onTestFinished(() => session.stop());
    return session;
  }

  test.each(Object.entries(SCRIPTS))("%s", async (_, [script, expected]) => {
    const { code, stdout, stderr } = await shell(script);
    expect(code, stderr).toBe(0);
    expect(stdout).toContain(expected);
  });

  test.each(Object.entries(SESSIONS))("%s", async (_, [lines, expected]) => {
    for (const line of lines) expect(await start(line).until(expected, 60_000)).not.toContain("Error");
  });

  test("make-mirror", async () => {
    start(`make-mirror ${site.member.endpoint} --prefix=/app/from/ --dest-prefix=/app/to/ --dest-user=app:pw`);
    for (const value of ["1", "2"]) {
      await site.client.put("/app/from/a", value);
      await expect.poll(async () => (await site.client.get("/app/to/a"))?.value, { timeout: 60_000 }).toBe(value);
    }
  });

  test("a dump of more than the prefix fails, and does not print a part", async () => {
    const denied = { code: 1, stdout: "", stderr: expect.stringContaining("permission denied") };
    expect(await shell("quorate dump /")).toEqual(denied);
  });
});
