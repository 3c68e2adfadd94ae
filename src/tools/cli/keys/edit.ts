import { isUtf8 } from "node:buffer";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { PutRequest } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../client/connection.ts";
import { wireKey } from "../../../client/key-range.ts";
import type { Action } from "../connection/on-cluster.ts";
import { CommandFailure, Exit, onlyArgument, requestMessage } from "../failure.ts";
import type { Input } from "../terminal/input.ts";
import { jsonMistake } from "./json-lines.ts";
import { isStillAt, readPair } from "./revisions.ts";

const LINE_BREAK = 0x0a;

export const edit: Action = async ({ args, session, input, deps }) => {
  const name = onlyArgument(args, "edit needs one key");
  const connection = await session.connection;
  const key = wireKey(name);
  const { pair: before } = await readPair(connection, { key });
  const directory = await mkdtemp(join(tmpdir(), "quorate-edit-"));
  // Editors choose their mode by the name of the file.
  const path = join(directory, basename(name) || "value");
  const old = Buffer.from(before?.value ?? []);
  await writeFile(path, old, { mode: 0o600 });
  await runEditor(path).catch(async (error) => {
    await rm(directory, { recursive: true });
    throw error;
  });
  const notWritten = (error: unknown): never => {
    throw new CommandFailure(
      Exit.failed,
      `${name} was not written: ${requestMessage(error)}`,
      `Your text is in ${path}`,
    );
  };
  const edited = await checkedValue(path, old, input, deps.err).catch(notWritten);
  if (edited.equals(old)) {
    await rm(directory, { recursive: true });
    deps.out("Not changed\n");
    return;
  }
  await replace(connection, key, edited, before?.modRevision ?? 0).catch(notWritten);
  await rm(directory, { recursive: true });
  deps.out("OK\n");
};

/** Returns the edited value. If the edit has broken JSON, a user at a terminal decides what happens. */
async function checkedValue(path: string, old: Buffer, input: Input, say: (text: string) => void): Promise<Buffer> {
  // Programs that read the value accept a byte order mark only if it had one.
  const textOf = (value: Buffer): string =>
    String(old).startsWith("\ufeff") ? String(value).replace(/^\ufeff/, "") : String(value);
  const mistakeIn = (value: Buffer) => (isUtf8(value) ? jsonMistake(textOf(value)) : "it is not text in UTF-8");
  const wasJson = mistakeIn(old) === undefined;
  for (;;) {
    const edited = withoutAddedLineBreak(await readFile(path), old);
    const mistake = wasJson ? mistakeIn(edited) : undefined;
    if (mistake === undefined) return edited;
    const problem = `the value is no longer valid JSON: ${mistake}`;
    const { isTTY } = process.stdin;
    // A script may well replace a value with `auto`, but it does not mean to empty an object or a list, or to leave a part of it.
    if (!isTTY && /^\s*[[{]/.test(String(old)) && /^\s*$|[[\]{}]/.test(String(edited))) throw new Error(problem);
    say(`Warning: ${problem}\n`);
    if (!isTTY) return edited;
    const choice = await askWhatToDo(input, say);
    if (choice === "s") return edited;
    if (choice === "q") throw new Error(problem);
    await runEditor(path);
  }
}

async function askWhatToDo(input: Input, say: (text: string) => void): Promise<string> {
  for (;;) {
    say("Edit again, save anyway, or quit? [E/s/q] ");
    process.stdin.resume();
    const answer = ((await input.line()) ?? "q").trim().toLowerCase() || "e";
    // Otherwise this process would read what the user types in the editor.
    process.stdin.pause();
    if (["edit", "save", "quit"].some((word) => word.startsWith(answer))) return answer.charAt(0);
  }
}

async function runEditor(path: string): Promise<void> {
  const editor = process.env["VISUAL"] || process.env["EDITOR"] || "vi";
  // The variable may contain arguments, so a shell reads it.
  const child = spawn("sh", ["-c", `${editor} "$1"`, "sh", path], { stdio: "inherit" });
  const [code] = await once(child, "exit");
  if (code !== 0) {
    throw new CommandFailure(Exit.failed, `the editor (${editor}) has failed`, "Set EDITOR to the one that you use");
  }
}

/** Most editors end the last line of a file, also if the value did not. */
function withoutAddedLineBreak(edited: Buffer, old: Buffer): Buffer {
  return edited.at(-1) === LINE_BREAK && old.at(-1) !== LINE_BREAK ? edited.subarray(0, -1) : edited;
}

/** Rejects if the key has changed since the revision `seen`. The key keeps its lease. */
async function replace(connection: Connection, key: string, value: Uint8Array, seen: number): Promise<void> {
  const put = PutRequest.create({ key, value, ignoreLease: seen > 0 });
  const { succeeded } = await connection.call(rpcs.KVTxn, {
    compare: [isStillAt(key, seen)],
    success: [{ request: { kind: "requestPut", value: put } }],
  });
  if (!succeeded) throw new Error("another client has changed it in the meantime");
}
