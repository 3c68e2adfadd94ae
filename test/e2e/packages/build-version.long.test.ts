/** Each build tells its version and its commit. */
import { execFileSync, spawnSync } from "node:child_process";
import { appendFileSync, cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { QUORATE_VERSION } from "../../../src/platform/version.ts";
import { quorate, root } from "../../support/cluster.ts";
import { directoryForTest, startForTest } from "../../support/fixtures.ts";

const commitIn = (folder: string): string => readFileSync(join(folder, "dist/commit"), "utf8");

describe("this build", () => {
  const commit = commitIn(root);
  const build = commit === "none" ? QUORATE_VERSION : `${QUORATE_VERSION}+${commit}`;

  test.each(["--version", "version"])("tells both in quorate %s", (word) => {
    const text = execFileSync(quorate, [word], { encoding: "utf8" });
    expect(text).toContain(`\nGit SHA: ${commit}\n`);
    expect(text).toContain(`ersion: ${QUORATE_VERSION}\n`);
  });

  test("tells both in /version, the log and the metrics, and nothing of them to peers", async () => {
    const cluster = await startForTest(1);
    const member = cluster.member(0);
    const get = async (place: string): Promise<string> => await (await fetch(`http://${place}`)).text();
    expect(JSON.parse(await get(`${member.endpoint}/version`))).toMatchObject({ quorate: build });
    expect(member.log).toContain(`"quorate-version":"${QUORATE_VERSION}","git-sha":"${commit}"`);
    expect(await get(`${member.endpoint}/metrics`)).toContain(
      `quorate_build_info{version="${QUORATE_VERSION}",commit="${commit}"} 1`,
    );
    const forPeers = await get(`127.0.0.1:${member.peerPort}/version`);
    expect(forPeers).toContain("etcdserver");
    expect(forPeers).not.toContain(QUORATE_VERSION);
  });

  test("tells both in the library", () => {
    const script = `require("quorate/testing").testCluster().then(async (cluster) => {
      const response = await fetch("http://" + cluster.endpoints[0].replace("http://", "") + "/version");
      console.log((await response.json()).quorate);
      await cluster.stop();
    })`;
    expect(execFileSync(process.execPath, ["-e", script], { cwd: root, encoding: "utf8", timeout: 60_000 })).toBe(
      `${build}\n`,
    );
  });
});

describe("the commit of a build", () => {
  let folder: string;
  const git = (...words: string[]): string =>
    execFileSync("git", ["-c", "user.name=t", "-c", "user.email=t@example.com", ...words], {
      cwd: folder,
      encoding: "utf8",
    });
  beforeEach(() => {
    folder = directoryForTest();
    cpSync(join(root, ".gitattributes"), join(folder, ".gitattributes"));
    // These sources may come from `git archive` themselves.
    const script = readFileSync(join(root, "scripts/build/stamp.mjs"), "utf8").replace(
      /"[0-9a-f]{40,}"/,
      () => '"$Format:%H$"',
    );
    mkdirSync(join(folder, "scripts", "build"), { recursive: true });
    writeFileSync(join(folder, "scripts/build/stamp.mjs"), script);
    git("init", "--quiet");
    git("add", ".");
    git("commit", "--quiet", "--no-gpg-sign", "--message=first");
  });

  /** Returns the commit, or the error message. */
  function stamp(sources: string, QUORATE_COMMIT = ""): string | undefined {
    const options = { env: { ...process.env, QUORATE_COMMIT }, encoding: "utf8" } as const;
    const { status, stderr } = spawnSync(process.execPath, [join(sources, "scripts/build/stamp.mjs")], options);
    return status === 0 ? commitIn(sources) : stderr;
  }

  test("comes from git, whatever its tags are, with a mark for changed files", () => {
    const head = git("rev-parse", "HEAD").slice(0, 7);
    git("tag", "--annotate", "--no-sign", "--message=v1", "v1");
    expect(stamp(folder, "1234567")).toBe(head);
    expect(readFileSync(join(folder, "dist/node-path"), "utf8")).toBe(`${process.execPath}\n`);
    appendFileSync(join(folder, ".gitattributes"), "\n");
    expect(stamp(folder)).toBe(`${head}-dirty`);
  });

  test("comes from the variable or is none, also within the repository of another project", () => {
    const inner = join(folder, "inner");
    cpSync(join(folder, "scripts"), join(inner, "scripts"), { recursive: true });
    expect(stamp(inner)).toBe("none");
    expect(stamp(inner, "0123456789abcdef-dirty")).toBe("0123456-dirty");
    expect(stamp(inner, "main")).toMatch(/^quorate: QUORATE_COMMIT is "main". Set it to /);
  });

  test("comes from git archive", () => {
    git("archive", "--prefix=inner/", "--output=sources.tar", "HEAD");
    execFileSync("tar", ["-xf", "sources.tar"], { cwd: folder });
    expect(stamp(join(folder, "inner"))).toBe(git("rev-parse", "HEAD").slice(0, 7));
  });
});
