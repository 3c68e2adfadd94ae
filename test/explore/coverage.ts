/** Finds the lines of raft/ that no search has run, from the counters of the engine. */
import { Session } from "node:inspector";
import { SourceMap } from "node:module";
import { basename } from "node:path";

/** Call it before the bundle is loaded. The function that it returns gives a 1 for each character that ran since its last call. */
export function startCoverage(bundle: string, length: number): () => Uint8Array {
  const session = new Session();
  session.connect();
  session.post("Profiler.enable");
  session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });
  return () => {
    const ran = new Uint8Array(length);
    // A session in the same thread answers at once, and lists outer ranges before inner ones.
    session.post("Profiler.takePreciseCoverage", (error, answer) => {
      if (error) throw error;
      for (const { ranges } of answer.result.find(({ url }) => url.endsWith(basename(bundle)))?.functions ?? []) {
        for (const { startOffset, endOffset, count } of ranges) ran.fill(count === 0 ? 0 : 1, startOffset, endOffset);
      }
    });
    return ran;
  };
}

/** For each file of raft/ and each of its lines of code: whether every word of the line ran in one of the searches. */
export function reachedLines(bundleText: string, runs: readonly Uint8Array[]): Map<string, Map<number, boolean>> {
  const [code = "", encoded = ""] = bundleText.split(/^\/\/# sourceMappingURL=.*base64,/m);
  const map = new SourceMap(JSON.parse(Buffer.from(encoded, "base64").toString()));
  const files = new Map<string, Map<number, boolean>>();
  let offset = 0;
  for (const [row, line] of code.split("\n").entries()) {
    const isOfBundler = /^\/\/|^ {2}(\w+): \(\) => \1,?$/.test(line);
    for (const { index } of isOfBundler ? [] : line.matchAll(/\w+/g)) {
      const entry = map.findEntry(row, index);
      if (!("originalSource" in entry) || entry.generatedLine !== row) continue;
      const file = /(?<!test\/)raft\/[\w-]+\.ts$/.exec(entry.originalSource)?.[0];
      if (file === undefined) continue;
      const lines = files.get(file) ?? new Map<number, boolean>();
      const hasRun = runs.some((ran) => ran[offset + index] === 1);
      files.set(file, lines.set(entry.originalLine + 1, hasRun && lines.get(entry.originalLine + 1) !== false));
    }
    offset += line.length + 1;
  }
  return files;
}
