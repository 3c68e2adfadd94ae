import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { Input } from "../../../src/tools/cli/terminal/input.ts";

/** A terminal that can be typed on, and what it was asked to do. */
function terminal(isTTY = true) {
  const modes: boolean[] = [];
  const stream = Object.assign(new PassThrough(), { isTTY, setRawMode: (isRaw: boolean) => modes.push(isRaw) });
  let shown = "";
  const input = new Input(
    () => stream as unknown as NodeJS.ReadStream,
    (text) => {
      shown += text;
    },
  );
  return { stream, modes, input, shown: () => shown };
}

test("passwords are not shown, whether they are typed before or after the question", async () => {
  const { stream, modes, input, shown } = terminal();
  stream.write("early\rear");
  expect(await input.secret("First: ")).toBe("early");
  const second = input.secret("Second: ");
  await new Promise((resolve) => setImmediate(resolve));
  stream.write("x\x7fly\n");
  expect(await second).toBe("early");
  const third = input.secret("Third: ");
  await new Promise((resolve) => setImmediate(resolve));
  stream.write("late\r");
  expect(await third).toBe("late");
  expect(shown()).toBe("First: \nSecond: \nThird: \n");
  expect(modes).toEqual([true, false, true, false, true, false]);
});

test("the end of the input ends a password", async () => {
  const { stream, input } = terminal();
  stream.end("unfinished");
  expect(await input.secret("")).toBe("unfinished");
});

test("without a terminal, passwords are lines of the input", async () => {
  const { stream, input } = terminal(false);
  stream.end("one\ntwo\n");
  expect([await input.secret(""), await input.secret(""), await input.secret("")]).toEqual(["one", "two", ""]);
});

test.for(["utf8", "utf16le"] as const)("a byte order mark of %s is no part of the first line", async (encoding) => {
  const { stream, input } = terminal(false);
  const bytes = Buffer.from("\ufeffgeheim\r\nfür\r\n", encoding);
  stream.write(bytes.subarray(0, -5));
  expect(await input.secret("")).toBe("geheim");
  stream.end(bytes.subarray(-5));
  expect([await input.line(), await input.line()]).toEqual(["für", undefined]);
});

test.for(["put k f\xfcr\n", "put k f\xc3"])("the invalid bytes of %j are refused", async (text) => {
  const { stream, input } = terminal(false);
  stream.end(Buffer.from(text, "latin1"));
  await expect(input.line()).rejects.toThrow("the standard input is not valid UTF-8");
});

test("an error of the input rejects the next line", async () => {
  const { stream, input } = terminal(false);
  stream.write("first\n");
  await input.line();
  stream.destroy(new Error("read EIO"));
  await expect(input.line()).rejects.toThrow("read EIO");
});

test("closing releases an input that has not ended", async () => {
  const { stream, input } = terminal();
  stream.write("last\n");
  await input.line();
  input.close();
  expect(stream.destroyed).toBe(true);
});
