/** Sends one request of any method, and judges its error. */
import { inspect } from "node:util";
import { status } from "@grpc/grpc-js";
import { rpcs } from "../../proto/generated/services.ts";
import type { ApiClient, Rpc, ServiceError } from "../support/client.ts";
import type { MethodName } from "../support/every-method.ts";

/** These calls do not end by themselves, or wait for other clients. */
const WAITING: ReadonlySet<MethodName> = new Set([
  "WatchWatch",
  "HealthWatch",
  "ElectionObserve",
  "ElectionCampaign",
  "LockLock",
]);
const WAITING_MS = 500;
/** A request may take long if it delays no other client. Its client then gives up, which a member must bear as well. */
const GIVE_UP_MS = 15_000;

export interface Outcome {
  /** "ok", "gave up", or the text of an error that a healthy member may give. */
  readonly text: string;
  readonly response?: object;
}

function readStream(client: ApiClient, method: MethodName, request: object, timeoutMs: number): Promise<Outcome> {
  const rpc = rpcs[method] as Rpc<object, { cancelReason?: string }>;
  const call = client.bidi(rpc);
  const timer = setTimeout(() => call.cancel(), timeoutMs);
  call.write(rpc.request.create(request));
  if (method !== "WatchWatch") call.end();
  return new Promise<Outcome>((resolve, reject) => {
    call.on("data", ({ cancelReason }) => cancelReason && resolve({ text: cancelReason }));
    call.on("error", reject).on("status", ({ code }) => code === status.OK && resolve({ text: "ok" }));
  }).finally(() => {
    clearTimeout(timer);
    call.cancel();
  });
}

/** Rejects if the error shows a fault of the member, such as an exception in a handler or a broken connection. */
export async function send(
  client: ApiClient,
  method: MethodName,
  request: object,
  timeoutMs = WAITING.has(method) ? WAITING_MS : GIVE_UP_MS,
): Promise<Outcome> {
  try {
    if (rpcs[method].stream !== "unary") return await readStream(client, method, request, timeoutMs);
    return { text: "ok", response: await client.unary(rpcs[method] as Rpc<object, object>, request, { timeoutMs }) };
  } catch (error) {
    const { code, details } = error as ServiceError;
    if (code === status.CANCELLED || code === status.DEADLINE_EXCEEDED)
      return { text: WAITING.has(method) ? "ok" : "gave up" };
    const isLost = code === status.UNAVAILABLE && !/request timed out|unhealthy cluster|leader changed/.test(details);
    if (code === undefined || code === status.INTERNAL || isLost) throw error;
    return { text: details };
  }
}

/** One line, without default values. Of a long list, it has the length and the first and last items. */
export function describe(value: unknown): string {
  if (value instanceof Uint8Array) return `${value.length} bytes`;
  if (Array.isArray(value)) {
    const ends = new Set([describe(value[0]), describe(value.at(-1))]);
    return `[${value.length > 1 ? `${value.length}: ` : ""}${[...ends].join(" ... ")}]`;
  }
  if (typeof value !== "object" || value === null) return inspect(value).replace(/0{8,}/, "0..0");
  if ("request" in value) return describe(value.request);
  if ("kind" in value && "value" in value) return `${value.kind} ${describe(value.value)}`;
  const fields = Object.entries(value).filter(([, field]) => field && field.length !== 0);
  const texts = fields.map(([name, field], i) => {
    const isRepeated = Array.isArray(field) && field === fields[i - 1]?.[1];
    return `${name}: ${isRepeated ? "the same" : describe(field)}`;
  });
  return `{${texts.join(", ")}}`;
}
