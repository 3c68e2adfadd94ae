import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { connect, type TlsOptions } from "../../../src/client/exports.ts";
import { createAuthority } from "../../support/certificates.ts";
import { type Cluster, quorate, root, startAll } from "../../support/cluster.ts";
import { etcdBinary, patient, run } from "../../support/etcdctl.ts";
import { Certificates, createSecureCluster } from "../../support/secure-cluster.ts";
import { typed } from "../../tools/cli/terminal.ts";

const certificates = new Certificates();
const { authority, client, files, path } = certificates;
const stranger = createAuthority().issue("stranger", "clientAuth");
files.write("stranger", stranger);
files.write("root", authority.issue("root", "clientAuth"));
files.write("old", authority.issue("old", "clientAuth", -1));
files.write("early", authority.issue("early", "clientAuth", [1, 2]));
afterAll(() => files.remove());

const CA = `--cacert=${path("ca.crt")}`;
const flagsOf = (name: string): string[] => [CA, `--cert=${path(`${name}.crt`)}`, `--key=${path(`${name}.key`)}`];
const ca = authority.cert;

const MISTAKES: readonly [cause: string, flags: string[], tls: TlsOptions | undefined][] = [
  ["expects TLS .*use https:// and (--cacert|tls.ca)", [], undefined],
  ["from an unknown CA .*(--cacert|tls.ca)", flagsOf("client").slice(1), { cert: client.cert, key: client.key }],
  ["requires a client certificate .*(--|tls.)cert", [CA], { ca }],
  ["refuses the client certificate", flagsOf("stranger"), { ca, cert: stranger.cert, key: stranger.key }],
];

const servers = Object.entries({ quorate, etcd: etcdBinary }).flatMap(([name, binary]) =>
  ["TLS1.2", "TLS1.3"].map((version) => [name, version, binary] as const),
);

describe.each(servers)("%s with %s", (name, version, binary) => {
  let cluster: Cluster;
  let address: string;
  beforeAll(async () => {
    cluster = await startAll(await createSecureCluster(certificates, [binary], [`--tls-max-version=${version}`]));
    address = cluster.member(0).endpoint;
  });
  afterAll(() => cluster?.destroy());

  test.concurrent.for(MISTAKES)("commands and the library say: %s", async ([cause, flags, tls], { expect }) => {
    const endpoints = `${tls === undefined ? "http" : "https"}://${address}`;
    await using db = connect({ endpoints, timeoutMs: 500, ...(tls && { tls }) });
    const commands = [
      ["get", "a"],
      ["endpoint", "health"],
      ["backup", path("none")],
    ].map(
      (words) => async () =>
        (await typed([...words, ...flags, `--endpoints=${endpoints}`, "--dial-timeout=500ms"])).err,
    );
    // On a busy machine, the timeout can come before the handshake.
    const named = new RegExp(`${cause}(?![^]*Is a member running)`);
    const attempts = [...commands, () => db.get("a").then(String, String)];
    await Promise.all(attempts.map((attempt) => expect.poll(attempt, { timeout: 30_000 }).toMatch(named)));
  });

  test.concurrent.for([
    ["old", /: your certificate \(--cert\) expired at \S+Z$/m],
    ["early", /: your certificate \(--cert\) is not valid before \S+Z, and it is now \S+Z$/m],
  ] as const)("commands name the date of a certificate that is too %s", async ([file, cause], { expect }) => {
    for (const words of [
      ["get", "a"],
      ["endpoint", "health"],
      ["backup", path("none")],
    ]) {
      let said = "";
      const attempt = async (): Promise<string> => {
        said = (await typed([...words, ...flagsOf(file), `--endpoints=${address}`, "--dial-timeout=500ms"])).err;
        return said;
      };
      await expect.poll(attempt, { timeout: 30_000 }).toMatch(cause);
      expect(said).not.toMatch(/starting|Is a member running/);
    }
  });

  test.runIf(name === "quorate" && version === "TLS1.3")("the manual's job for cron saves a backup", async () => {
    for (const line of ["user add root:secret", "user grant-role root root", "auth enable"]) {
      expect((await typed([...line.split(" "), ...flagsOf("root"), ...patient, `--endpoints=${address}`])).code).toBe(
        0,
      );
    }
    const [, job = ""] = /```cron\n([^`]*)```/.exec(readFileSync(join(root, "docs/backup.md"), "utf8")) ?? [];
    const script = job
      .replace(/https:.*/, `https://${address}`)
      .replace(/\/(etc|var\/backups)\/quorate/g, files.directory)
      .replace(/^17 3 \* \* \* quorate \/usr\/bin\/quorate /m, `${quorate} ${patient.join(" ")} `);
    expect(await run("sh", ["-ac", script])).toMatchObject({
      code: 0,
      stdout: expect.stringContaining("Saved and checked"),
    });
  });
});
