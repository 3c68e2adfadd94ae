/** Runs the steps of the release workflow in a clone of the last commit, which has the tag of its version. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect } from "vitest";
import { parse } from "yaml";
import { cloneInto } from "../e2e/packages/packed.ts";
import { type CommandResult, run } from "../support/etcdctl.ts";

const STEP_MS = 540_000;

type Variables = Readonly<Record<string, string>>;

interface Workflow {
  readonly env: Variables;
  readonly jobs: Readonly<Record<string, { readonly steps: readonly { run?: string; env?: Variables }[] }>>;
}

export function succeeded(result: CommandResult): CommandResult {
  expect(result.code, result.stdout + result.stderr).toBe(0);
  return result;
}

export const failure = (message: string) => ({ code: 1, stderr: expect.stringContaining(message) });

export class Rehearsal {
  readonly directory = mkdtempSync(join(tmpdir(), "quorate-publish-"));
  readonly clone = cloneInto(this.directory);
  readonly version: string = JSON.parse(readFileSync(join(this.clone, "package.json"), "utf8")).version;
  readonly commit = this.git("rev-parse", "HEAD");
  /** The whole environment of each program. It has none of the user's logins, settings or identities. */
  readonly environment: Record<string, string> = {
    PATH: process.env.PATH ?? "",
    HOME: join(this.directory, "home"),
    RUNNER_TEMP: join(this.directory, "runner"),
    GITHUB_REF_NAME: `v${this.version}`,
    GITHUB_SERVER_URL: "https://forge.example",
    GITHUB_REPOSITORY: "owner/quorate",
  };

  constructor() {
    mkdirSync(join(this.directory, "home"));
    this.tag();
  }

  git(...words: string[]): string {
    const env = { PATH: process.env.PATH, GIT_CONFIG_NOSYSTEM: "1" };
    const author = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
    return execFileSync("git", [...author, ...words], { cwd: this.clone, env, encoding: "utf8" }).trim();
  }

  tag(): void {
    this.git("tag", "--force", `v${this.version}`);
  }

  /** Moves the tag to a new commit. */
  retag(): void {
    this.git("commit", "--quiet", "--all", "--allow-empty", "--message=Change something");
    this.tag();
  }

  /** Undoes `retag` and all changes of files. */
  reset(): void {
    this.git("reset", "--quiet", "--hard", this.commit);
    this.tag();
  }

  /** `path` starts in `directory`. Returns the whole path. */
  write(path: string, text: string | Uint8Array): string {
    const file = join(this.directory, path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
    return file;
  }

  run(program: string, words: readonly string[], added: NodeJS.ProcessEnv = {}): Promise<CommandResult> {
    const removed = Object.fromEntries(Object.keys(process.env).map((name) => [name, undefined]));
    const env = { ...removed, ...this.environment, ...added };
    return run(program, words, { cwd: this.clone, env, timeoutMs: STEP_MS });
  }

  /** Returns stdout. Fails the test if the program fails. */
  async output(program: string, ...words: string[]): Promise<string> {
    return succeeded(await this.run(program, words)).stdout.trim();
  }

  /** `settings` are the owner's variables and secrets. The script gets only those that the workflow passes to its step. */
  step(script: string, settings: Variables, added: NodeJS.ProcessEnv = {}): Promise<CommandResult> {
    const workflow: Workflow = parse(readFileSync(join(this.clone, ".github/workflows/release.yml"), "utf8"));
    const steps = Object.values(workflow.jobs).flatMap((job) => job.steps);
    const step = steps.find((each) => each.run?.startsWith(`scripts/publish/${script}`));
    if (step?.run === undefined) throw new Error(`no step of the release workflow runs ${script}`);
    const passed = Object.entries({ ...workflow.env, ...step.env }).map(([name, value]) => [
      name,
      value.replace(/\$\{\{ (?:vars|secrets)\.(\w+) \}\}/, (_, setting: string) => settings[setting] ?? ""),
    ]);
    return this.run("bash", ["--norc", "-ec", step.run], { ...added, ...Object.fromEntries(passed) });
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }
}
