import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { PATIENT } from "../../../../src/api/call-limits.ts";
import { errors } from "../../../../src/api/errors.ts";
import { ClusterVersion } from "../../../../src/server/member/cluster/cluster-version.ts";
import { downgrade } from "../../../../src/server/member/cluster/downgrade.ts";
import { versionsOf } from "../../../../src/server/member/cluster/versions.ts";
import { PeerCallError } from "../../../../src/server/peer/transport.ts";
import { Scope } from "../../../../src/server/replication/scope.ts";
import type { Command } from "../../../../src/server/state/command.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";
import { clusterOf, memberOf } from "../fakes.ts";

const [VALIDATE, ENABLE, CANCEL] = [0, 1, 2];
let version: string | undefined;
let info: { enabled: boolean; targetVersion: string };
let asked: string[];

const cluster = {
  ...clusterOf(() => [memberOf(1n), memberOf(2n)]),
  get version() {
    return version;
  },
  get downgrade() {
    return info;
  },
};

async function propose({ downgradeInfoSet, clusterVersionSet }: Command): Promise<void> {
  if (clusterVersionSet !== undefined) {
    version = clusterVersionSet.ver;
    asked.push(`version ${version}`);
    return;
  }
  asked.push(`set ${downgradeInfoSet?.enabled} ${downgradeInfoSet?.ver}`);
  info = { enabled: downgradeInfoSet?.enabled ?? false, targetVersion: downgradeInfoSet?.ver ?? "" };
}

let lowest: string | undefined;
const deps = {
  log: silent,
  cluster,
  versions: () => versionsOf(cluster, undefined),
  lowestReported: async () => lowest,
  readBarrier: async () => void asked.push("barrier"),
  propose,
};
const ask = (action: number, target = ""): Promise<string> => downgrade(deps, action, target, PATIENT);

beforeEach(() => {
  version = "3.6.0";
  info = { enabled: false, targetVersion: "" };
  asked = [];
  lowest = undefined;
});

test("N-15: VALIDATE accepts X.Y or X.Y.Z one minor version below, and changes nothing", async () => {
  for (const target of ["3.5", "3.5.0", "3.5.30", "3.5.1-rc.2+build"]) expect(await ask(VALIDATE, target)).toBe("3.6");
  for (const target of ["3.4", "3.6", "3.7.0", "2.5"]) {
    await expect(ask(VALIDATE, target)).rejects.toBe(errors.downgradeInvalidTarget);
  }
  for (const target of ["", "3", "v3.5", "3.5.0.1", "3.5 ", "a.b"]) {
    await expect(ask(VALIDATE, target)).rejects.toBe(errors.downgradeWrongFormat);
  }
  version = undefined;
  await expect(ask(VALIDATE, "3.5")).rejects.toBe(errors.downgradeNoClusterVersion);
  expect(asked.filter((each) => each !== "barrier")).toEqual([]);
});

test("N-15: ENABLE starts a downgrade, only once; CANCEL ends it", async () => {
  expect(await ask(ENABLE, "3.5.9")).toBe("3.6");
  expect(info).toEqual({ enabled: true, targetVersion: "3.5.0" });
  await expect(ask(ENABLE, "3.5")).rejects.toBe(errors.downgradeInProgress);
  await expect(ask(VALIDATE, "3.5")).rejects.toBe(errors.downgradeInProgress);
  await expect(ask(VALIDATE, "3.4")).rejects.toBe(errors.downgradeInvalidTarget);
  expect(await ask(CANCEL)).toBe("3.6");
  expect(info).toEqual({ enabled: false, targetVersion: "" });
});

test.each([
  // cluster, lowest version of the members, commands
  ["3.5.0", "3.6.0", ["set false ", "version 3.6.0"]],
  ["3.6.0", "3.6.0", ["set false "]],
  ["3.5.0", "3.5.0", ["set false "]],
  ["3.5.0", undefined, ["set false "]],
])("N-15: CANCEL in a cluster of version %s whose lowest member reports %s", async (current, reported, commands) => {
  [version, lowest, info] = [current, reported, { enabled: true, targetVersion: "3.5.0" }];
  await ask(CANCEL);
  expect(asked).toEqual(["barrier", ...commands]);
});

test("N-15: CANCEL without a downgrade changes nothing, and is an error in 3.5", async () => {
  expect(await ask(CANCEL)).toBe("3.6");
  version = "3.5.0";
  await expect(ask(CANCEL)).rejects.toBe(errors.downgradeNotInflight);
  info = { enabled: true, targetVersion: "3.5.0" };
  expect(asked).toEqual(["barrier", "barrier"]);
  expect(await ask(CANCEL)).toBe("3.5.0");
});

test("N-15: there is no downgrade below 3.5, because no member could report it", async () => {
  version = "3.5.0";
  await expect(ask(ENABLE, "3.4")).rejects.toBe(errors.downgradeInvalidTarget);
  expect(info.enabled).toBe(false);
});

test("N-15: an unknown action is refused", async () => {
  await expect(ask(9)).rejects.toMatchObject({ code: 2, message: "etcdserver: unknown method" });
});

describe("the leader", () => {
  let env: FakeEnv;
  let scope: Scope;
  let own: string;
  let other: string | undefined;
  let decider: ClusterVersion;

  beforeEach(() => {
    env = new FakeEnv();
    scope = new Scope(env);
    decider = new ClusterVersion({
      scope: new Scope(env),
      ...deps,
      memberId: 1n,
      versions: () => ({ server: own, cluster: version, storage: version }),
      transport: {
        request: async () => {
          if (other === undefined) throw new PeerCallError("unreachable", false);
          return { status: 200, headers: {}, body: Buffer.from(JSON.stringify({ etcdserver: other })) };
        },
      },
      pollMs: 4_000,
      electionMs: 1_000,
    });
  });
  afterEach(() => scope.end());

  /** Returns what the leader has proposed in some polls. */
  async function decided(): Promise<string[]> {
    asked = [];
    decider.lead(scope);
    await env.advance(10_000);
    return asked;
  }

  test("sets the lowest version of all members, and raises it when the last one was upgraded", async () => {
    [own, other, version] = ["3.6.14", undefined, undefined];
    expect(await decided()).toEqual(["version 3.0.0"]);
    other = "3.5.30";
    expect(await decided()).toEqual(["version 3.5.0"]);
    other = undefined;
    expect(await decided()).toEqual([]);
    other = "3.7.4";
    expect(await decided()).toEqual(["version 3.6.0"]);
    [own, other] = ["3.5.30", "3.5.30"];
    expect(await decided()).toEqual([]);
  });

  test("N-15: lowers the version when a downgrade is enabled, and ends it when all members report the target", async () => {
    [own, other] = ["3.6.14", "3.6.17"];
    info = { enabled: true, targetVersion: "3.5.0" };
    expect(await decided()).toEqual(["version 3.5.0"]);
    own = "3.5.30";
    expect(await decided()).toEqual([]);
    other = undefined;
    expect(await decided()).toEqual([]);
    other = "3.5.1";
    expect(await decided()).toEqual(["set false "]);
    expect(await decided()).toEqual([]);
  });

  test("knows the lowest version only if all members answer", async () => {
    [own, other] = ["3.7.4", "3.6.17"];
    expect(await decider.lowestReported()).toBe("3.6.0");
    other = undefined;
    expect(await decider.lowestReported()).toBeUndefined();
  });

  test("N-15: ignores a target that is not the version before, or that no member can report", async () => {
    [own, other] = ["3.7.4", "3.7.4"];
    version = "3.7.0";
    info = { enabled: true, targetVersion: "3.5.0" };
    expect(await decided()).toEqual([]);
    [own, other, version] = ["3.5.30", "3.5.30", "3.5.0"];
    info = { enabled: true, targetVersion: "3.4.0" };
    expect(await decided()).toEqual([]);
  });
});
