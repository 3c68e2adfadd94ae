import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { type MemberProcess, type Place, quorate } from "../../support/cluster.ts";
import { etcdBinary, patient, run } from "../../support/etcdctl.ts";
import { createForTest } from "../../support/fixtures.ts";
import { httpsFlags, initialWithHttps } from "../../support/secure-cluster.ts";

const TIMEOUT_MS = 300_000;
/** etcdctl ignores the second flag without the first. */
const ANY_CERTIFICATE = ["--insecure-transport=false", "--insecure-skip-tls-verify"] as const;

/** Members of these programs that create all their certificates. They are started. */
async function start(binaries: readonly string[]): Promise<readonly MemberProcess[]> {
  const flagsOf = (place: Place, all: readonly Place[]) => [
    ...httpsFlags(place),
    initialWithHttps(all),
    "--auto-tls",
    "--peer-auto-tls",
  ];
  const { members } = await createForTest(binaries.length, flagsOf, binaries);
  for (const member of members) member.start();
  await Promise.all(members.map((member) => member.ready()));
  return members;
}

const certificateOf = (member: MemberProcess): string => join(member.dataDir, "fixtures", "client", "cert.pem");

const etcdctl = ({ clientPort }: MemberProcess, ...words: string[]) =>
  run("etcdctl", [`--endpoints=https://127.0.0.1:${clientPort}`, ...patient, ...words], { env: { ETCDCTL_API: "3" } });

describe("members that create their certificates", () => {
  test("serve clients that trust the certificate, which a restart keeps", { timeout: TIMEOUT_MS }, async () => {
    const [member] = (await start([quorate])) as [MemberProcess];
    const trusted = `--cacert=${certificateOf(member)}`;
    expect((await etcdctl(member, trusted, "put", "k", "v")).stdout).toBe("OK\n");
    expect((await etcdctl(member, ...ANY_CERTIFICATE, "get", "k", "--print-value-only")).stdout).toBe("v\n");
    expect((await etcdctl(member, "--command-timeout=2s", "get", "k")).code).not.toBe(0);
    const { fingerprint } = new X509Certificate(readFileSync(certificateOf(member)));
    await member.kill("SIGTERM");
    member.start();
    await member.ready();
    expect((await etcdctl(member, trusted, "get", "k", "--print-value-only")).stdout).toBe("v\n");
    expect(new X509Certificate(readFileSync(certificateOf(member))).fingerprint).toBe(fingerprint);
    expect(member.log).not.toContain("automatically generate certificates");
  });

  test("form a cluster with etcd", { timeout: TIMEOUT_MS }, async () => {
    const members = await start([quorate, etcdBinary, quorate]);
    for (const member of members) {
      const shown = [`--cacert=${certificateOf(member)}`, "--command-timeout=60s"];
      expect((await etcdctl(member, ...shown, "put", member.name, "v")).stdout).toBe("OK\n");
      const health = await etcdctl(member, ...ANY_CERTIFICATE, "endpoint", "health", "--cluster");
      expect(`${health.stdout}${health.stderr}`.match(/is healthy/g)).toHaveLength(3);
    }
    for (const member of members) {
      const keys = await etcdctl(member, ...ANY_CERTIFICATE, "get", "m", "--prefix", "--keys-only");
      expect(keys.stdout.split("\n").filter((key) => key !== "")).toEqual(["m1", "m2", "m3"]);
    }
  });
});
