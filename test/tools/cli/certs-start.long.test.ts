import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Cluster, MemberProcess, quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { adjacentPorts } from "../../support/ports.ts";
import { warningsIn } from "../../support/warnings.ts";

const AS_ROOT = ["--cacert=certs/ca.crt", "--cert=certs/root/tls.crt", "--key=certs/root/tls.key"];
const PATIENT = ["--dial-timeout=60s", "--command-timeout=60s"];

test.each([
  ["certs", "m1.etcd", "m1.audit.log"],
  ["certs --systemd", "var/lib/quorate", "var/log/quorate-audit/audit.log"],
])(
  "a member with the settings of `%s` starts without a warning, and its audit log outlives its data",
  { timeout: 180_000 },
  async (command, dataDir, auditLog) => {
    const cwd = mkdtempSync(join(tmpdir(), "quorate-certs-"));
    const port = await adjacentPorts(3);
    const file = join(cwd, "certs/m1/quorate.yaml");
    const start = [`--chdir=${cwd}`, quorate, `--config-file=${file}`];
    const member = new MemberProcess("m1", join(cwd, dataDir), port, port + 1, start, "env");
    onTestFinished(() => new Cluster([member], cwd).destroy());
    const succeed = async (...words: string[]): Promise<string> => {
      const { code, stdout, stderr } = await run(quorate, words, { cwd });
      expect(code, stdout + stderr).toBe(0);
      return stdout;
    };
    const client = [`--endpoints=https://${member.endpoint}`, ...AS_ROOT, ...PATIENT];

    await succeed(...command.split(" "), `m1=127.0.0.1:${port}`, "--client=root");
    // The unit's paths move into the folder of the test.
    const settings = readFileSync(file, "utf8");
    writeFileSync(file, settings.replaceAll(": /etc/quorate/", ": certs/").replaceAll(": /var/", ": var/"));
    member.start();
    await member.ready();
    await succeed("put", "greeting", "hello", ...client);
    const { problems } = JSON.parse(await succeed("doctor", "-w", "json", ...client));
    expect(problems).toEqual([]);
    expect(warningsIn(member.log)).toEqual([]);

    await member.kill("SIGTERM");
    rmSync(member.dataDir, { recursive: true });
    member.start();
    await member.ready();
    expect(warningsIn(member.log)).toEqual([]);
    expect(await succeed("audit", "--key=greeting", auditLog)).toMatch(/root.*greeting/);
  },
);
