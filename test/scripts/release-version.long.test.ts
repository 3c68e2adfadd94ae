import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";

const script = new URL("../../scripts/release/release-version.mjs", import.meta.url).href;
const { debianVersion } = (await import(script)) as {
  debianVersion(version: string, sources: string, now: Date): string;
};
const sources = mkdtempSync(join(tmpdir(), "quorate-version-"));
afterAll(() => rmSync(sources, { recursive: true }));

test("each later build has a higher version for dpkg", () => {
  const dayOf = (day: number): Date => new Date(Date.UTC(2030, 0, day));
  const git = (day: number, ...words: string[]): void => {
    const settings = ["-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"];
    const env = { ...process.env, GIT_COMMITTER_DATE: dayOf(day).toISOString() };
    execFileSync("git", [...settings, ...words], { cwd: sources, env, stdio: "pipe" });
  };
  const versions = [debianVersion("0.9.0", sources, dayOf(1))];
  git(2, "init");
  writeFileSync(join(sources, "file"), "one");
  git(2, "add", "file");
  // A rebase makes several commits in the same second.
  for (let i = 0; i < 4; i++) {
    git(2, "commit", "--allow-empty", "-m", `${i}`);
    versions.push(debianVersion("0.9.0", sources, dayOf(20 - i)));
  }
  writeFileSync(join(sources, "file"), "two");
  versions.push(debianVersion("0.9.0", sources, dayOf(3)), debianVersion("0.9.0", sources, dayOf(4)));
  git(5, "commit", "-am", "changed");
  for (const version of ["0.9.0", "0.10.0-rc.1", "0.10.0"]) versions.push(debianVersion(version, sources, dayOf(6)));

  expect(versions.at(-1)).toMatch(/^0\.10\.0\+20300105000000\.5\.g[0-9a-f]{7}$/);
  for (const [i, later] of versions.slice(1).entries()) {
    const words = ["--compare-versions", versions[i] as string, "lt", later];
    expect(spawnSync("dpkg", words, { encoding: "utf8" }), words.join(" ")).toMatchObject({ status: 0, stderr: "" });
  }
});
