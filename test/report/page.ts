/** Writes a report as one HTML file that loads nothing else. */
import { createHash } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import type { Report } from "./model.ts";

export async function writePage(file: string, report: Report): Promise<void> {
  const [frame, style, script] = await Promise.all([
    readFile(pathOf("frame.html"), "utf8"),
    readFile(pathOf("style.css"), "utf8"),
    bundleScript(),
  ]);
  const hash = createHash("sha256").update(script).digest("base64");
  const policy = `default-src 'none'; style-src 'unsafe-inline'; script-src 'sha256-${hash}'`;
  // No text of the report can become markup, because the file has it only in base64.
  const data = gzipSync(JSON.stringify(report, inMicroseconds), { level: 3 }).toString("base64");
  const head = `<meta http-equiv="Content-Security-Policy" content="${policy}">\n<style>${style}</style>`;
  const body = `<script id="data" type="text/plain">${data}</script>\n<script>${script}</script>`;
  await writeFile(
    file,
    frame.replace("</head>", () => `${head}\n</head>`).replace("</body>", () => `${body}\n</body>`),
  );
}

function inMicroseconds(_key: string, value: unknown): unknown {
  return typeof value === "number" && !Number.isInteger(value) ? Math.round(value * 1_000) / 1_000 : value;
}

function pathOf(name: string): string {
  return fileURLToPath(new URL(`browser/${name}`, import.meta.url));
}

async function bundleScript(): Promise<string> {
  const { outputFiles } = await build({ entryPoints: [pathOf("main.ts")], bundle: true, minify: true, write: false });
  return outputFiles.map(({ text }) => text).join("");
}
