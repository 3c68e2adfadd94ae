/** How the processes of vitest tell steps.ts about failed tests and CPU time: as lines of JSON in a file. */
import { appendFileSync, existsSync, readFileSync } from "node:fs";

export const NOTES_FILE = "TEST_NOTES_FILE";

export type Note = { readonly failure: string } | { readonly file: string; readonly cpuSeconds: number };

export function writeNote(note: Note): void {
  const path = process.env[NOTES_FILE];
  if (path !== undefined) appendFileSync(path, `${JSON.stringify(note)}\n`);
}

export function readNotes(path: string): Note[] {
  const lines = existsSync(path) ? readFileSync(path, "utf8").split("\n").slice(0, -1) : [];
  return lines.map((line) => JSON.parse(line));
}
