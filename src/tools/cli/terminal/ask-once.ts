/** The one question of a command that gives up data. */
import { abortable } from "../../../platform/abortable.ts";
import type { AskOnce } from "../../../platform/loss.ts";
import type { Terminal } from "../deps.ts";
import { CommandFailure, Exit } from "../failure.ts";
import { Input } from "./input.ts";
import { shellWord } from "./text.ts";

interface Options {
  readonly question?: string;
  /** The answer may also come from a pipe. Otherwise a script with an open input would wait for ever. */
  readonly readsPipe?: boolean;
  readonly signal?: AbortSignal;
}

/** The caller leaves out the losses whose flags are given. Without an answer, the error has the command with their flags. */
export function askOnce({ err }: Pick<Terminal, "err">, options: Options = {}): AskOnce {
  const { question = "Continue?", readsPipe = false, signal = new AbortController().signal } = options;
  const answerOfUser = (): Promise<string | undefined> => {
    err(`${question} [y/N] `);
    const line = new Input(() => process.stdin, err).line();
    return abortable(line, signal).finally(() => {
      if (!process.stdin.isTTY) err("\n");
      process.stdin.destroy();
    });
  };
  return async (losses) => {
    if (losses.length === 0) return;
    for (const { text } of losses) err(`Loss: ${text}.\n`);
    const answer = process.stdin.isTTY || readsPipe ? await answerOfUser() : undefined;
    if (/^y(es)?$/i.test(answer?.trim() ?? "")) return;
    const command = commandLineWith(losses.map(({ flag }) => flag));
    const advice = answer === undefined ? `To accept exactly that, run:\n  ${command}` : undefined;
    throw new CommandFailure(Exit.failed, "nothing was changed", advice);
  };
}

/** The output may go to a log, so it hides the password of --user and --password, and the token. */
export function commandLineWith(flags: readonly string[]): string {
  const given = process.argv.slice(2);
  const words = given.map((word, at) => {
    const [, flag = given[at - 1], value = word] = /^(--[\w-]+)=(.*)$/s.exec(word) ?? [];
    const start = word.slice(0, word.length - value.length);
    if (flag === "--password") return `${start}PASSWORD`;
    if (flag === "--auth-jwt-token") return `${start}TOKEN`;
    return flag === "--user" ? start + value.replace(/:.*/s, ":PASSWORD") : word;
  });
  return ["quorate", ...words, ...new Set(flags)]
    .map((word) => shellWord(Buffer.from(word).toString("latin1")))
    .join(" ");
}
