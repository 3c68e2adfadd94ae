/** The files and commands of docs/teams.md. */
import { expect, test } from "vitest";
import { block, commandsOf, runRecorded, testThatBlocksRan } from "./blocks.ts";
import { Terminal } from "./terminal.ts";

test("a quota, users from a file, and a daily job", { timeout: 300_000 }, async () => {
  await using terminal = await Terminal.open();
  const addresses = "listen-client-urls: http://127.0.0.1:2379\nlisten-peer-urls: http://127.0.0.1:2380";
  terminal.write("quorate.yaml", `${addresses}\n${block("prefix-quota:", "yaml")}\n`);
  await terminal.serve("bin/quorate --config-file=quorate.yaml");

  terminal.write("access.yaml", block("password-file: shop.password", "yaml"));
  terminal.write("shop.password", "secret\n");
  await terminal.type("export ROOT_PASSWORD=other");
  const users = block("quorate auth apply access.yaml");
  await runRecorded(users, () => terminal.type(commandsOf(users).join("\n").replace("access.yaml", "$& --yes")));

  await terminal.type("export ETCDCTL_USER=shop:secret");
  const job = block("--once-per=24h /shop/report");
  await expect(terminal.type(job)).rejects.toThrow("exit code 127");
  terminal.write("report.sh", "#!/bin/sh\necho reported\n");
  await terminal.type("chmod +x report.sh");
  expect(await terminal.type(job)).toBe("reported\n");
  await expect(terminal.type(job)).rejects.toThrow("exit code 75");
  expect(await terminal.type("quorate space")).toMatch(/Quota of \/shop\/\*: 1 of 5,000 keys\n.* of 100 MB\n$/);
});

testThatBlocksRan(import.meta.url);
