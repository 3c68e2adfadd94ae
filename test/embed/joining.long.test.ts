import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { type EmbeddedMember, type MemberOptions, startMember } from "../../src/embed/member.ts";
import { freePorts } from "../support/ports.ts";
import { memberOptions, temporaryDirectory } from "./fixtures.ts";

const root = join(import.meta.dirname, "../..");
const TOKEN = "the-token-of-this-test";
const PATIENT = { timeout: 60_000, interval: 200 };

async function start(options: MemberOptions): Promise<EmbeddedMember> {
  const member = await startMember(options);
  onTestFinished(() => member.stop());
  return member;
}

async function twoInitialMembers(more: MemberOptions = {}): Promise<[MemberOptions, MemberOptions]> {
  const [a, b] = [await memberOptions("a"), await memberOptions("b")];
  const joinTokenFile = join(temporaryDirectory(), "token");
  writeFileSync(joinTokenFile, TOKEN);
  const urls = [a.listenPeerUrls, b.listenPeerUrls];
  const shared = { initialCluster: undefined, join: urls, joinTokenFile, strictReconfigCheck: false, ...more };
  return [
    { ...a, ...shared },
    { ...b, ...shared },
  ];
}

test("a start that waits says why, and a signal ends it and releases everything", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const [a, b] = await twoInitialMembers();
  const [c, d] = [await memberOptions("c"), await memberOptions("d")];
  const listed = { initialCluster: `${c.initialCluster},${d.initialCluster}` };
  const cancel = new AbortController();
  const starts = [a, { ...c, ...listed }].map((each) =>
    start({ ...each, signal: cancel.signal }).catch((error) => error),
  );
  const warnings = (): string => warn.mock.calls.map(([text]) => text).join("\n");
  await expect.poll(warnings, PATIENT).toMatch(new RegExp(`member a .*${b.listenPeerUrls}`));
  await expect.poll(warnings, PATIENT).toMatch(/member c .*majority/);
  const reason = new Error("enough");
  cancel.abort(reason);
  expect(await Promise.all(starts)).toEqual([reason, reason]);
  await Promise.all([a, b, { ...c, ...listed }, { ...d, ...listed }].map(start));
});

test("a signal cancels a start at its beginning, and does not stop a member that serves", async () => {
  const options = await memberOptions("a");
  await expect(start({ ...options, signal: AbortSignal.abort("before") })).rejects.toBe("before");
  const [early, late] = [new AbortController(), new AbortController()];
  const starting = start({ ...options, signal: early.signal });
  early.abort("early");
  await expect(starting).rejects.toBe("early");
  const member = await start({ ...options, signal: late.signal });
  late.abort();
  await member.stop();
  expect(await member.ended).toEqual({ reason: "stopped" });
});

test("a signal cancels a start that waits for others in a discovery service", async () => {
  const registryOptions = await memberOptions("registry");
  await using registry = (await start(registryOptions)).connect({ namespace: "/_etcd/registry/t/" });
  await registry.put("_config/size", "3");
  const options = await memberOptions("a");
  const discovery = {
    initialCluster: undefined,
    discoveryEndpoints: registryOptions.listenClientUrls,
    discoveryToken: "t",
  };
  const cancel = new AbortController();
  const starting = start({ ...options, ...discovery, signal: cancel.signal });
  await expect.poll(() => registry.count({ prefix: "members/" }), PATIENT).toBe(1);
  cancel.abort("enough");
  await expect(starting).rejects.toBe("enough");
  await start(options);
});

test("a removed member ends, and joins again at its next start", async () => {
  const [first, second] = await twoInitialMembers();
  const [a, b] = await Promise.all([start(first), start(second)]);
  await using db = a.connect({ timeoutMs: 60_000 });
  await db.put("k", "v");
  await db.cluster.remove("b");
  expect(await b.ended).toEqual({ reason: "removed" });
  await using again = (await start(second)).connect({ timeoutMs: 60_000 });
  expect((await again.get("k"))?.value).toBe("v");
});

test("with a declared size, a removed member joins again by itself", async () => {
  const [first, second] = await twoInitialMembers({ clusterSize: 2, stopWait: "1s" });
  const [a, b] = await Promise.all([start(first), start(second)]);
  await using db = a.connect({ timeoutMs: 60_000 });
  await db.cluster.remove("b");
  await db.put("k", "v");
  await using again = b.connect();
  await expect.poll(async () => (await again.get("k"))?.value, PATIENT).toBe("v");
});

test("the three instances of the manual form a cluster, and end after SIGTERM", async () => {
  const page = readFileSync(join(root, "docs/library.md"), "utf8");
  const [, program = ""] = /### Three instances.*?```js\n(.*?)```/s.exec(page) ?? [];
  const [client, peer] = await freePorts(2);
  const cwd = temporaryDirectory();
  mkdirSync(join(cwd, "node_modules"));
  symlinkSync(root, join(cwd, "node_modules/quorate"));
  writeFileSync(join(cwd, "token"), TOKEN);
  writeFileSync(join(cwd, "app.mjs"), program.replace(/:2379\b/g, `:${client}`).replace(/:2380\b/g, `:${peer}`));
  let output = "";
  const instances = ["a", "b", "c"].map((name, i) => {
    const child = spawn(process.execPath, ["app.mjs", name, `127.0.0.${i + 1}`], { cwd });
    onTestFinished(() => void child.kill("SIGKILL"));
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += text));
    return child;
  });
  await expect.poll(() => output, PATIENT).toMatch(/(is ready.*){3}/s);
  for (const child of instances) {
    child.kill("SIGTERM");
    expect(await once(child, "close")).toEqual([0, null]);
  }
  expect(output).toContain("a was stopped\nb was stopped\nc was stopped\n");
});
