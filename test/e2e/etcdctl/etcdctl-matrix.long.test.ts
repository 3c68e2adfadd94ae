import { mkdtemp, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { quorate } from "../../support/cluster.ts";
import { effort } from "../../support/effort.ts";
import { EtcdctlSession, etcdBinary, etcdctl } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { until } from "../../support/until.ts";
import { auth, users } from "./auth-cases.ts";
import {
  type Answer,
  type Case,
  FORMATS,
  type Format,
  isPanic,
  isUnsupported,
  type Subcommands,
  type,
} from "./command.ts";
import { kv, watch } from "./kv-cases.ts";
import { hashes, lease, maintenance, member, recipes } from "./other-cases.ts";
import { findSite, Side, type Site } from "./side.ts";

/** Each part has its own clusters. Within a part, a case may use the data of earlier ones. */
const PARTS = {
  "keys and users": [kv, watch, hashes, users, auth],
  "leases and maintenance": [lease, recipes, maintenance],
  members: [member],
};

/** The other subcommands have no table, so only their first case runs in that format. */
const WITH_TABLE = ["member list", "endpoint hashkv", "endpoint health", "endpoint status"];

/** Node takes longer to start than etcdctl, and some subcommands are called sixty times. */
const PROCESSES_MS = 600_000;

type Answers = ReadonlyMap<Format, readonly Answer[]>;

/** Runs every case in every format, one after the other. */
async function answers(program: string, side: Side, name: string, given: Subcommands[string]): Promise<Answers> {
  const cases = given.map((each): Case => (typeof each === "string" ? { words: each } : each));
  const all = new Map<Format, Answer[]>();
  for (const format of FORMATS) {
    const some: Answer[] = [];
    const typed = cases.filter(({ formats }) => formats?.includes(format) ?? true);
    for (const each of format === "table" && !WITH_TABLE.includes(name) ? typed.slice(0, 1) : typed) {
      await each.before?.(side);
      // All cases in all formats start Node a thousand times. etcdctl runs the others, because later cases need their effects.
      const isChosen = effort(format === "simple" || each === typed[0], true);
      some.push(await type(isChosen ? program : "etcdctl", side, format, each));
    }
    all.set(format, some);
  }
  await side.revokeLeases();
  return all;
}

/** etcdctl 3.5 announces a change of etcdctl 3.6. */
const ANNOUNCEMENT = /^In etcd v3\.6, .*\n/m;

/** Quorate's command adds this list to the error if an unknown member may have been meant as a name. */
const MEMBERS = /^The members are:\n( {2}.*\n)+/m;

/** Quorate's command also prints the fields of etcdctl 3.6. etcdctl-newer.long.test.ts compares them. */
const NEWER_FIELDS = /,"(storageVersion":"\w+"|dbSizeQuota":\d+|downgradeInfo":\{\}|hash_revision":\d+)/g;

/** etcdctl refuses some formats with the name of a type in Go, and crashes in others. Only the exit code counts then. */
function comparable(answers: readonly Answer[], theirs: readonly Answer[]): readonly Answer[] {
  return answers.flatMap((answer, at) => {
    const reference = theirs[at];
    if (reference === undefined) return [answer];
    if (isPanic(reference)) return [];
    const isRefused = isUnsupported(reference) || reference.err.includes("marshal unsupported for type");
    return [
      isRefused
        ? { ...answer, out: "", err: "" }
        : {
            ...answer,
            out: answer.out.replace(NEWER_FIELDS, ""),
            err: answer.err.replace(ANNOUNCEMENT, "").replace(MEMBERS, ""),
          },
    ];
  });
}

describe.each(Object.entries(PARTS))("every subcommand of etcdctl for %s", (_, part) => {
  const subcommands = part.flatMap((group) => Object.entries(group));
  let site: Site;
  const theirs = new Map<string, Answers>();

  beforeAll(async () => {
    site = await findSite();
    const etcd = await Side.start(site, etcdBinary);
    try {
      for (const [name, cases] of subcommands) theirs.set(name, await answers("etcdctl", etcd, name, cases));
    } finally {
      await etcd.end();
    }
  }, PROCESSES_MS);

  describe("answers the same with a real etcd and with Quorate", { timeout: PROCESSES_MS }, () => {
    let side: Side;
    beforeAll(async () => {
      side = await Side.start(site);
    });
    afterAll(() => side?.end());

    for (const [name, cases] of subcommands) {
      test(name, async () => {
        const ours = await answers("etcdctl", side, name, cases);
        const expected = theirs.get(name);
        expect(ours).toEqual(expected);
        // Equal refusals or crashes of etcdctl say nothing about the server.
        for (const format of ["simple", "json"] as const) {
          expect(
            ours.get(format)?.some((answer) => !isUnsupported(answer) && !isPanic(answer)),
            format,
          ).toBe(true);
        }
      });
    }
  });

  describe("answers the same as the command of Quorate", { timeout: PROCESSES_MS }, () => {
    let side: Side;
    let programs: string;
    beforeAll(async () => {
      programs = await mkdtemp(join(tmpdir(), "quorate-programs-"));
      await symlink(quorate, join(programs, "etcdctl"));
      side = await Side.start(site);
    });
    afterAll(async () => {
      await side?.end();
      await rm(programs, { recursive: true, force: true });
    });

    for (const [name, cases] of subcommands) {
      test(name, async () => {
        const ours = await answers(join(programs, "etcdctl"), side, name, cases);
        const expected = theirs.get(name) ?? new Map<Format, readonly Answer[]>();
        const compared = (all: Answers) =>
          FORMATS.map((format) => [format, comparable(all.get(format) ?? [], expected.get(format) ?? [])]);
        const [mine, wanted] = [compared(ours), compared(expected)];
        expect(mine).toEqual(wanted);
      });
    }
  });
});

test("make-mirror, from Quorate to etcd and back", async () => {
  const own = await startForTest(3);
  const other = await startForTest(1, [], etcdBinary);
  const there = own.endpoints[0] ?? "";
  const here = other.endpoints[0] ?? "";
  const values = (endpoint: string, prefix: string) =>
    etcdctl([endpoint], "get", prefix, "--prefix", "--print-value-only");
  await own.client().put("mirror/a", "1");
  await own.client().put("mirror/b", "2");
  const out = new EtcdctlSession([there], "make-mirror", "--prefix=mirror/", here);
  const back = new EtcdctlSession([here], "make-mirror", "--prefix=mirror/", "--dest-prefix=back/", there);
  for (const session of [out, back]) onTestFinished(() => session.stop());
  await until("what was there has come back", async () => (await values(there, "back/")) === "1\n2\n");
  await own.client().put("mirror/a", "3");
  await own.client().put("mirror/c", "4");
  await etcdctl([there], "del", "mirror/b");
  await until("what came has come back", async () => (await values(there, "back/")) === "3\n4\n");
  expect(await values(here, "mirror/")).toBe("3\n4\n");
});
