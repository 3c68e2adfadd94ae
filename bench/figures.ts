import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { parseArgs } from "node:util";
import { root } from "../test/support/cluster.ts";
import { exitCodeOf, runProgram, UsageError } from "../test/support/harness.ts";
import { machine } from "./machine.ts";
import { withSection } from "./results-page.ts";

/** The first program writes its section itself. */
const SECTIONS: Readonly<Record<string, string>> = {
  comparison: "main.ts --seconds 3 --warm-up 5",
  "go-client": "go-client.ts",
  "large-store": "large-store.ts large-values copies",
  "large-requests": "large-requests.ts",
  greedy: "crowd.ts --programs quorate,etcd puts txns big",
  arrivals: "crowd.ts --programs quorate,etcd --at leader arrive arrive-tls",
  outages: "outages.ts --rounds 9",
  restarts: "restarts.ts --restarts 12",
};

const USAGE = `usage: node --import tsx bench/figures.ts [SECTION...]

Measures all of bench/results.md again, next to the etcd in ETCD_BIN or on the PATH, in about an hour. Needs Linux, Go, etcdctl,
\`npm run build\`, 25 GB of disk and an idle machine. Exits with 1 if a program fails or misses its target, and its section says so.
The sections are: ${Object.keys(SECTIONS).join(", ")}.`;

const PAGE = join(root, "bench", "results.md");

async function run(words: readonly string[], interrupted: AbortSignal): Promise<{ output: string; code: unknown }> {
  const child = spawn(process.execPath, words, { cwd: root, stdio: ["ignore", "pipe", "inherit"] });
  interrupted.onabort = () => child.kill("SIGINT");
  const [output, [code]] = await Promise.all([text(child.stdout), once(child, "close")]);
  console.log(output);
  return { output: output.trim(), code };
}

await runProgram(USAGE, async (interrupted) => {
  const { positionals } = parseArgs({ allowPositionals: true });
  const unknown = positionals.find((name) => !Object.hasOwn(SECTIONS, name));
  if (unknown !== undefined) throw new UsageError(`there is no section ${unknown}`);
  const { commit } = machine(tmpdir());
  const failed: string[] = [];
  for (const name of positionals.length > 0 ? positionals : Object.keys(SECTIONS)) {
    console.log(`== ${name}`);
    const command = `--import tsx bench/${SECTIONS[name]}`;
    const { output, code } = await run(command.split(" "), interrupted);
    if (interrupted.aborted) break;
    if (code !== 0) failed.push(name);
    if (name !== "comparison") {
      const figures = `\`node ${command}\` at ${commit}${code === 0 ? "" : `, exit code ${code}`}:\n${output}\n`;
      await writeFile(PAGE, withSection(await readFile(PAGE, "utf8"), name, figures));
    }
  }
  if (failed.length > 0)
    console.error(`To repeat what has failed: node --import tsx bench/figures.ts ${failed.join(" ")}`);
  return exitCodeOf(interrupted) ?? Number(failed.length > 0);
});
