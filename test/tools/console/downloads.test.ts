import { once } from "node:events";
import { createServer } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { Downloads } from "../../../src/tools/console/downloads.ts";
import { freePort } from "../../support/ports.ts";

async function offered(body: AsyncIterable<string>) {
  const downloads = new Downloads();
  const server = createServer(
    ({ url = "" }, response) => downloads.serve(url, response) || response.writeHead(403).end(),
  );
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const canceled = new AbortController();
  let url = "";
  const result = downloads
    .offer({ name: '../a"\r\nb.json', body }, canceled.signal, ({ path }) => {
      url ||= `http://127.0.0.1:${port}${path}`;
    })
    .catch((error: Error) => error.message);
  return { url, result, canceled };
}

async function* parts(failure?: Error): AsyncIterable<string> {
  yield "é";
  if (failure !== undefined) throw failure;
  yield "x";
}

test("a file is sent once, under a harmless name", async () => {
  const { url, result } = await offered(parts());
  const response = await fetch(url);
  expect(response.headers.get("content-disposition")).toBe('attachment; filename=".._a_b.json"');
  expect([await response.text(), await result]).toEqual(["éx", 3]);
  expect((await fetch(url)).status).toBe(403);
});

test("a file that fails halfway does not look complete", async () => {
  const { url, result } = await offered(parts(new Error("no leader")));
  await expect(fetch(url).then((response) => response.text())).rejects.toThrow();
  expect(await result).toBe("no leader");
});

test("a canceled file can no longer be fetched", async () => {
  const { url, result, canceled } = await offered(parts());
  canceled.abort(new Error("canceled"));
  expect(await result).toBe("canceled");
  expect((await fetch(url)).status).toBe(403);
});
