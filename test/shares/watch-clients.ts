import { createInterface } from "node:readline";
import { onTestFinished } from "vitest";
import { WebSocket } from "ws";
import { WatchCreateRequest, type WatchResponse } from "../../proto/generated/etcdserverpb.ts";
import { until } from "../support/until.ts";
import { PREFIX, type Stage } from "./stage.ts";

export const TRANSPORTS = ["gRPC", "JSON", "WebSocket"] as const;

/** Watches PREFIX. The list gets the number of events in each later response, or an error. */
export async function watchOver(
  transport: (typeof TRANSPORTS)[number],
  { client, callers }: Stage,
  options: Partial<Pick<WatchCreateRequest, "prevKv" | "fragment" | "startRevision">> = {},
): Promise<(number | Error)[]> {
  const got: (number | Error)[] = [];
  const onError = (error: Error) => got.push(error);
  const onText = (text: unknown) => got.push(JSON.parse(String(text)).result.events?.length ?? 0);
  const json = JSON.stringify({
    createRequest: { key: btoa(PREFIX.key), rangeEnd: btoa(PREFIX.rangeEnd), ...options },
  });
  if (transport === "gRPC") {
    const call = client
      .watch()
      .on("error", onError)
      .on("data", ({ events }: WatchResponse) => got.push(events.length));
    call.write({
      requestUnion: { kind: "createRequest", value: WatchCreateRequest.create({ ...PREFIX, ...options }) },
    });
  } else if (transport === "JSON") {
    callers
      .post(`${callers.url}/v3/watch`, json)
      .end()
      .on("response", (input) => createInterface({ input }).on("line", onText).on("error", onError));
  } else {
    const socket = new WebSocket(`${callers.url.replace("http", "ws")}/v3/watch`, { maxPayload: 0 });
    socket
      .on("open", () => socket.send(json))
      .on("message", onText)
      .on("error", onError);
    onTestFinished(() => socket.terminate());
  }
  await until("the watch is created", () => got[0] === 0);
  got.shift();
  return got;
}
