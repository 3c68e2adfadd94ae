import { Transform, type TransformCallback } from "node:stream";
import { decoderOf } from "../../../platform/text-encoding.ts";
import { badArguments } from "../failure.ts";

/** What the user types, or another program writes to the standard input. */
export class Input {
  readonly #open: () => NodeJS.ReadStream;
  readonly #prompt: (text: string) => void;
  #lines: AsyncIterator<string> | undefined;
  /** Typed before it was asked for. */
  #typedAhead = "";

  /** `open` always returns the same stream. Most commands read nothing, and never call it. */
  constructor(open: () => NodeJS.ReadStream, prompt: (text: string) => void) {
    this.#open = open;
    this.#prompt = prompt;
  }

  get #stream(): NodeJS.ReadStream {
    return this.#open();
  }

  /** Whether a line was read, so that a buffer may hold more of the input. */
  get isReadByLine(): boolean {
    return this.#lines !== undefined;
  }

  async all(): Promise<Buffer> {
    const chunks: Buffer[] = [];
    for await (const chunk of this.#stream) chunks.push(Buffer.from(chunk));
    return Buffer.concat(chunks);
  }

  /** Returns undefined at the end of the input. Rejects if the input is no valid text. */
  async line(): Promise<string | undefined> {
    // A new reader would wait for an end that has passed, and the process would exit with 0.
    if (this.#lines === undefined && this.#stream.readableEnded) return undefined;
    const { createInterface } = await import("node:readline");
    this.#lines ??= createInterface({ input: decoded(this.#stream), crlfDelay: Number.POSITIVE_INFINITY })[
      Symbol.asyncIterator
    ]();
    const { value, done } = await this.#lines.next();
    return done === true ? undefined : value;
  }

  /** A reader of lines would keep the process alive until the input ends. */
  close(): void {
    if (this.isReadByLine) this.#stream.destroy();
  }

  /** Asks for a password. A terminal does not show it. */
  async secret(question: string): Promise<string> {
    this.#prompt(question);
    if (!this.#stream.isTTY) return (await this.line()) ?? "";
    this.#stream.setRawMode(true);
    try {
      return await this.#typedSecret();
    } finally {
      this.#stream.setRawMode(false);
      this.#stream.pause();
      this.#prompt("\n");
    }
  }

  #typedSecret(): Promise<string> {
    return new Promise((resolve) => {
      let typed = "";
      const finish = (rest = ""): void => {
        this.#stream.off("data", read).off("end", finish);
        this.#typedAhead = rest;
        resolve(typed);
      };
      const read = (chunk: Buffer | string): void => {
        const chars = [...String(chunk)];
        for (const [at, char] of chars.entries()) {
          if (char === "\r" || char === "\n" || char === "\x04") {
            finish(chars.slice(at + 1).join(""));
            return;
          }
          // In this mode, the terminal does not convert Ctrl-C to a signal.
          if (char === "\x03") process.kill(process.pid, "SIGINT");
          else if (char === "\x7f" || char === "\b") typed = [...typed].slice(0, -1).join("");
          else typed += char;
        }
      };
      this.#stream.on("data", read).on("end", finish);
      const ahead = this.#typedAhead;
      this.#typedAhead = "";
      read(ahead);
      // It was paused after the last password.
      this.#stream.resume();
    });
  }
}

/** Decodes the input like a text file, because it often is one. */
function decoded(input: NodeJS.ReadStream): Transform {
  let decoder: ReturnType<typeof decoderOf> | undefined;
  const decode = (bytes: Uint8Array, stream: boolean, done: TransformCallback): void => {
    decoder ??= decoderOf(bytes, true);
    let text: string;
    try {
      text = decoder.decode(bytes, { stream });
    } catch {
      done(badArguments(`the standard input is not valid ${decoder.encoding.toUpperCase()}. Convert it to UTF-8`));
      return;
    }
    done(null, text);
  };
  const output = new Transform({
    transform: (bytes: Buffer, _, done) => decode(bytes, true, done),
    flush: (done) => decode(new Uint8Array(), false, done),
  });
  // `pipe` passes no error on.
  return input.on("error", (error) => output.destroy(error)).pipe(output);
}
