/** etcd's Go client, in a process of bench/go/driven. */
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { type Answer, type Client, type ClientSettings, type Listener, type Pair, TIMEOUT_MS } from "./client.ts";

type Line =
  | { readonly kind: "ready"; readonly lease: string }
  | { readonly kind: "change"; readonly pair: Pair }
  | { readonly kind: "lost"; readonly what: "watch" | "lease"; readonly reason: string }
  | { readonly kind: "answer"; readonly id: number; readonly answer: Answer }
  | { readonly kind: "failure"; readonly id: number; readonly reason: string };

export interface GoClient extends Client {
  close(): void;
}

export function goClient(program: string, settings: ClientSettings, listener: Listener): Promise<GoClient> {
  const words = [JSON.stringify({ ...settings, timeoutMs: TIMEOUT_MS })];
  const child = spawn(program, words, { env: { GOMAXPROCS: "1" }, stdio: ["pipe", "pipe", "inherit"] });
  const callers: { resolve(answer: Answer): void; reject(error: Error): void }[] = [];
  const call: Client["call"] = (kind, value) =>
    new Promise((resolve, reject) => {
      const id = callers.push({ resolve, reject }) - 1;
      child.stdin.write(`${JSON.stringify({ id, kind, value })}\n`);
    });
  child.on("exit", (code, signal) => {
    if (code !== 0) throw new Error(`the Go client has ended with ${signal ?? code}`);
  });
  return new Promise((resolve) => {
    createInterface(child.stdout).on("line", (text) => {
      const line: Line = JSON.parse(text);
      if (line.kind === "ready") resolve({ lease: line.lease, call, close: () => child.stdin.end() });
      else if (line.kind === "change") listener.onChange(line.pair);
      else if (line.kind === "lost") listener.onLoss(line.what, line.reason);
      else if (line.kind === "answer") callers[line.id]?.resolve(line.answer);
      else callers[line.id]?.reject(new Error(line.reason));
    });
  });
}
