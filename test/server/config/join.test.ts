import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { assert, expect, onTestFinished, test } from "vitest";
import { parseConfig } from "../../../src/server/config/config.ts";
import { readJoinToken } from "../../../src/server/config/join.ts";
import { sharedSettings } from "../../../src/server/config/shared-settings.ts";

const JOIN = "--join=http://a:1 --join-token-file=t";
const TLS =
  "--join=https://a:1 --initial-advertise-peer-urls=https://a:1 --listen-peer-urls=https://0.0.0.0:1 --peer-cert-file=c --peer-key-file=k";
const parse = (line: string, file = "") => parseConfig(line.split(" "), {}, () => file);

test.for([
  ["--join=http://a:1", "needs a --join-token-file"],
  [TLS, "needs a --join-token-file"],
  [
    `${TLS} --peer-trusted-ca-file=ca --listen-peer-urls=https://0.0.0.0:1,http://0.0.0.0:2`,
    "needs a --join-token-file",
  ],
  ["--standby=http://b:2380", "--standby needs --join"],
  ["--join=http://b:2380 --standby=http://b:2380", "both have http://b:2380"],
  ["--replica", "--replica needs --join"],
  ["--cluster-size=3", "--cluster-size needs --join"],
  [`${JOIN} --stop-wait=1m`, "--stop-wait needs --cluster-size"],
  [`${JOIN} --cluster-size=3 --stop-wait=-1s`, "stop-wait"],
  [`${JOIN} --initial-cluster-state=existing`, "--join replaces --initial-cluster-state"],
  [`${JOIN} --heal=false`, "--join includes --heal"],
] as const)("%s is refused", ([line, error]) => {
  expect(() => parse(line)).toThrow(error);
});

test("peer certificates replace the token", () => {
  expect(parse(`${TLS} --peer-trusted-ca-file=ca`)).toMatchObject({
    config: { heal: true, join: { tokenFile: undefined } },
  });
});

test.for(["http://b:1,http://a:1", "http://b:1, http://a:1", '["http://b:1", "http://a:1"]'])("join: %s", (value) => {
  const parsed = parse("--config-file=f", `join: ${value}\njoin-token-file: t\ncluster-size: 3\n`);
  expect(parsed).toMatchObject({ config: { join: { founders: ["http://a:1", "http://b:1"], size: 3 } } });
});

test("a token is the same however an editor has saved it", () => {
  const directory = mkdtempSync(join(tmpdir(), "quorate-token-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const tokenFile = join(directory, "token");
  const read = (content?: string | Buffer) => {
    if (content !== undefined) writeFileSync(tokenFile, content);
    return readJoinToken({ founders: [], standby: [], size: undefined, stopWaitMs: 0, asReplica: false, tokenFile });
  };
  expect(() => read()).toThrow("cannot read the file (ENOENT)");
  const token = "0123456789abcdef";
  for (const saved of [token, ` ${token} \r\n\r\n`, `\ufeff${token}\n`, Buffer.from(`\ufeff${token}\r\n`, "utf16le")]) {
    expect(read(saved)).toBe(token);
  }
  expect(() => read("short\n")).toThrow("at least 16 characters");
  expect(() => read("x".repeat(5_000))).toThrow("more than 4096 bytes");
});

test.for([
  ["--replica=false", false, "none"],
  ["--replica", true, undefined],
  ["--replica --cluster-size=3", true, "3"],
] as const)("%s sets the role, and the size that peers compare", ([flags, asReplica, size]) => {
  const parsed = parse(`${JOIN} ${flags}`);
  assert(parsed.kind === "run");
  expect(parsed.config.join?.asReplica).toBe(asReplica);
  expect(sharedSettings(parsed.config).get("cluster-size")).toBe(size);
});
