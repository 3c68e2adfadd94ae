import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { Connection } from "../../client/connection.ts";
import { wireKey } from "../../client/key-range.ts";
import type { Action } from "./command.ts";
import { CommandFailure, Exit, onlyArgument, requestMessage } from "./failure.ts";
import { isStillAt, readPair } from "./revisions.ts";

const LINE_BREAK = 0x0a;

export const edit: Action = async ({ args, session, deps }) => {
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
  const edited = withoutAddedLineBreak(await readFile(path), old);
  if (edited.equals(old)) {
    await rm(directory, { recursive: true });
    deps.out("Not changed\n");
    return;
  }
  try {
    await replace(connection, key, edited, before?.modRevision ?? 0);
  } catch (error) {
    const message = `${name} was not written: ${requestMessage(error)}`;
    throw new CommandFailure(Exit.failed, message, `Your text is in ${path}`);
  }
  await rm(directory, { recursive: true });
  deps.out("OK\n");
};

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
