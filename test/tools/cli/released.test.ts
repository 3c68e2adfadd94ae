/** Every spelling and exit code of a release must keep working. scripts/generate/record-command-lines.ts records the list. */
import { readFileSync } from "node:fs";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { kindOf } from "../../../src/server/config/known-flags.ts";
import { catalogOf } from "../../../src/tools/cli/catalog.ts";
import { loadCommand } from "../../../src/tools/cli/command.ts";
import { Exit } from "../../../src/tools/cli/failure.ts";
import { findCommand } from "../../../src/tools/cli/find-command.ts";
import { DOCTOR_EXIT_CODES } from "../../../src/tools/cli/monitor/declarations.ts";
import { parseFor } from "../../../src/tools/cli/shared-flags.ts";
import { typed } from "./terminal.ts";

interface Released {
  /** A flag that takes a value ends with "=". */
  readonly commands: Record<string, { flags: string; afterUnknownFlag: number; withoutArguments?: number }>;
  readonly etcdctl: string;
  readonly etcdutl: string;
  readonly memberFlags: string;
}

const list = new URL("../../fixtures/released/command-lines.json", import.meta.url);
const released: Released = JSON.parse(readFileSync(list, "utf8"));

// A command that connects before it checks its arguments must not find a cluster.
beforeEach(() => {
  vi.stubEnv("ETCDCTL_ENDPOINTS", "unix:///nonexistent/quorate.sock");
  vi.stubEnv("ETCDCTL_DIAL_TIMEOUT", "100ms");
});
afterEach(() => vi.unstubAllEnvs());

/** Returns the name of the command, its arguments, and the values of the given flags. */
async function meaningOf(words: readonly string[]) {
  const { entry, rest } = await findCommand("quorate", catalogOf("quorate"), words);
  const command = entry && (await loadCommand(entry));
  const parsed = command && parseFor("quorate", command, rest);
  return parsed && { name: command?.name, args: parsed.args, values: [...parsed.flags.given.values()] };
}

describe.each(Object.entries(released.commands))("%s", (name, { flags, afterUnknownFlag, withoutArguments }) => {
  const path = name.split(" ");

  test("accepts each flag in each spelling, before and after its name", async () => {
    for (const flag of flags.match(/\S+/g) ?? []) {
      // Zero is a valid number, duration, list and text.
      const spellings = flag.endsWith("=") ? [[`${flag}0`], [flag.slice(0, -1), "0"]] : [[flag]];
      const meaning = { name, args: [], values: [flag.endsWith("=") ? "0" : "true"] };
      for (const words of spellings.flatMap((spelled) => [path.concat(spelled), spelled.concat(path)])) {
        expect(await meaningOf(words), words.join(" ")).toEqual(meaning);
      }
    }
  });

  test("has the same exit codes", async () => {
    expect((await typed([...path, "--help"])).code).toBe(0);
    expect((await typed([...path, "--unknown-flag"])).code).toBe(afterUnknownFlag);
    if (withoutArguments !== undefined) expect((await typed(path)).code).toBe(withoutArguments);
  });
});

test.each(["etcdctl", "etcdutl"] as const)("%s has all its commands", (program) => {
  expect(catalogOf(program).map(({ name }) => name)).toEqual(expect.arrayContaining(released[program].split(",")));
});

test("a member has all its flags", () => {
  const flags = released.memberFlags.split(" ").filter((flag) => flag !== "--help");
  expect(flags.filter((flag) => kindOf(flag.slice(2)) === undefined)).toEqual([]);
});

test("the exit codes of failures and of the doctor are the same", () => {
  expect(Exit).toMatchObject({
    failed: 1,
    noConnection: 2,
    invalidInput: 3,
    badFeature: 4,
    interrupted: 5,
    badArguments: 128,
  });
  expect(DOCTOR_EXIT_CODES).toEqual({ ok: 0, notice: 0, warning: 10, critical: 20 });
});

test.each([
  ["archive", 2],
  ["archive delete file:///none", 2],
  ["archive choose file:///none", 2],
  ["archive list file:///none --history 1", 2],
  ["archive verify file:///none --to-revision x", 2],
  ["audit none --limit 0", 2],
  ["audit none", 2],
  ["audit none --key --deleted", 2],
  ["certs --days 0 a=b", 2],
  ["certs --dir --systemd", 2],
  ["adopt --check --back", 2],
  ["rebuild --data-dir none", 2],
  ["adopt --check none more", 2],
  ["lease", 0],
  ["lease delete", 1],
  ["get a -w xml", 4],
  ["status none -w xml", 4],
  ["status none", 1],
  ["restore none --data-dir none --mark-compacted", 128],
  ["restore none --data-dir none --initial-advertise-peer-urls x", 2],
])("`%s` exits with %d", async (line, code) => expect((await typed(line.split(" "))).code).toBe(code));
