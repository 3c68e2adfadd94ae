/** `quorate auth dump` and `quorate auth apply`, on a real member of each program, with both kinds of tokens. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { quorate } from "../../support/cluster.ts";
import { CommandSession, patient, run } from "../../support/etcdctl.ts";
import { directoryForTest, startForTest } from "../../support/fixtures.ts";
import { describePrograms } from "../../tools/console/servers.ts";

const ROLES = `roles:
  shop:
    - allow: read
      from: /a
      to: /m
    - allow: write
      key: /motd
    - allow: readwrite
      prefix: /shop/
    - allow: read
      from-key: z
    - allow: read
      prefix: !!binary /i8=
`;
const user = (name: string, role: string, login = "") =>
  `  ${name}:\n    roles:\n      - ${role}\n${login && `    ${login}\n`}`;
const FIRST = `${ROLES}users:\n${[
  user("admin", "root", "password-env: ADMIN_PASSWORD"),
  user("ann", "shop", "password-file: ann.password"),
  user("bot", "shop", "no-password: true"),
  user("root", "root", "password-file: ann.password"),
].join("")}`;

describePrograms("roles and users in a file", (binary) => {
  test.for(["simple", "jwt"])("with %s tokens", async (kind) => {
    const folder = directoryForTest();
    const save = (name: string, text: string): string => {
      writeFileSync(join(folder, name), text);
      return join(folder, name);
    };
    const token = kind === "jwt" ? `jwt,sign-method=HS256,priv-key=${save("key", "k".repeat(64))}` : kind;
    const { endpoint } = (await startForTest(1, ["--bcrypt-cost=4", `--auth-token=${token}`], binary)).member(0);
    const type = (line: string, env = {}) =>
      run(quorate, [...line.split(" "), `--endpoints=${endpoint}`, ...patient], { env });
    const apply = (text: string, flags: string, env = {}) => type(`auth apply ${save("a.yaml", text)} ${flags}`, env);
    const dumped = async () => (await type("auth dump --user=root:pw")).stdout;
    const failure = (code: number, text: string) => ({ code, stderr: expect.stringContaining(text) });
    save("ann.password", "pw\n");

    expect(await apply(FIRST, "--yes")).toMatchObject(failure(3, "Line 18 names a variable that is not set"));
    expect(await apply(FIRST, "--dry-run --exit-code")).toMatchObject({ code: 1, stderr: "" });
    expect(await dumped()).toBe("roles: {}\nusers: {}\n");
    expect(await apply(FIRST, "--yes", { ADMIN_PASSWORD: "secret" })).toMatchObject({ code: 0 });
    expect(await type("auth enable")).toMatchObject({ code: 0 });
    const dump = await dumped();
    expect(dump).toBe(FIRST.replace(/.*password.*\n/g, ""));
    expect(await apply(dump, "--user=root:pw --delete --dry-run --exit-code")).toMatchObject({ code: 0 });
    expect(await type("put /shop/a 1 --user=ann:pw")).toMatchObject({ code: 0 });

    const wider = dump.replace("/shop/", "/shop");
    expect(await apply(wider, "--user=root:pw --yes")).toMatchObject(failure(3, "add --any-prefix"));
    const words = ["auth", "apply", save("b.yaml", wider), "--any-prefix", "--user=root:pw"];
    const asking = new CommandSession(quorate, [endpoint], words);
    onTestFinished(() => asking.stop());
    await asking.until("[y/N]", 60_000);
    await type("role add other --user=root:pw");
    asking.type("y\n");
    await asking.until("another client has changed the roles or users");

    // The caller deletes itself. Root stays although the file lacks it, and so does the password of ann.
    save("ann.password", "another");
    const second = `${ROLES.replace("readwrite", "read")}users:\n${user("ann", "shop", "password-file: ann.password")}`;
    const asAdmin = "--user=admin:secret --yes --delete";
    expect(await apply(second, asAdmin)).toMatchObject(failure(3, "--max-deletes 3"));
    expect(await apply(second, `${asAdmin} --max-deletes=3`)).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/delete user admin\n4 changes to make.\nMade 4 changes.\n$/),
    });
    expect(await dumped()).toBe(second.replace(/.*password.*\n/g, "") + user("root", "root"));
    expect(await type("get /shop/a --user=ann:pw")).toMatchObject({ code: 0, stdout: "/shop/a\n1\n" });
    expect(await type("put /shop/a 2 --user=ann:pw")).toMatchObject(failure(1, "permission denied"));
  });
});
