/** The WebSocket to the command. It is opened again when it breaks. */
import { type CommandMessage, type Failure, HEARTBEAT_MS, LARGEST_MESSAGE, type PageMessage } from "../messages.ts";
import { place } from "./router.ts";
import { SharedValue } from "./shared-value.ts";

const RETRY_MS = 1_000;
const LONGEST_SILENCE_MS = 6 * HEARTBEAT_MS;

export class CallError extends Error {
  /** The name of an error of etcd's API, such as `permissionDenied`, or `linkLost`. */
  readonly reason: string | undefined;
  /** A change may have taken effect nevertheless. */
  readonly mayBeApplied: boolean;
  /** The cluster cannot serve now, such as without a leader. */
  readonly isUnavailable: boolean;

  constructor({ message, reason, mayBeApplied = false, isUnavailable = false }: Failure) {
    super(message);
    this.reason = reason;
    this.mayBeApplied = mayBeApplied;
    this.isUnavailable = isUnavailable;
  }
}

const linkLost = (mayBeApplied: boolean): Failure => ({
  message: "there is no connection to `quorate console`",
  reason: "linkLost",
  mayBeApplied,
});

export const isLinkLost = new SharedValue(false);
/** How often the link has come back. */
export const reconnections = new SharedValue(0);

const receivers = new Map<number, (message: CommandMessage) => void>();
/** Messages from before the first connection. */
const unsent: string[] = [];
let lastId = 0;
let socket = connect();

function connect(): WebSocket {
  const next = new WebSocket(`ws://${location.host}/${location.search}`);
  let silence = setTimeout(giveUp, LONGEST_SILENCE_MS);
  function giveUp(): void {
    clearTimeout(silence);
    next.onclose = null;
    next.close();
    unsent.length = 0;
    isLinkLost.set(true);
    for (const [id, receive] of receivers) receive({ type: "failure", id, failure: linkLost(true) });
    setTimeout(() => {
      socket = connect();
    }, RETRY_MS);
  }
  next.onopen = () => {
    for (const text of unsent.splice(0)) next.send(text);
    if (!isLinkLost.value) return;
    isLinkLost.set(false);
    reconnections.set(reconnections.value + 1);
  };
  next.onmessage = ({ data }) => {
    clearTimeout(silence);
    silence = setTimeout(giveUp, LONGEST_SILENCE_MS);
    if (data === "") return;
    const message: CommandMessage = JSON.parse(data);
    receivers.get(message.id)?.(message);
  };
  next.onclose = giveUp;
  return next;
}

function send(message: PageMessage): void {
  const text = JSON.stringify(message);
  if (text.length > LARGEST_MESSAGE / 3 && new Blob([text]).size > LARGEST_MESSAGE) {
    throw new CallError({ message: "the request is too large" });
  }
  if (socket.readyState === WebSocket.OPEN) socket.send(text);
  else if (!isLinkLost.value) unsent.push(text);
}

/** Yields the items of a request to the current cluster, and returns its result. */
export async function* exchange(
  route: string,
  request: unknown,
  signal?: AbortSignal,
): AsyncGenerator<unknown, unknown> {
  signal?.throwIfAborted();
  if (isLinkLost.value) throw new CallError(linkLost(false));
  const id = ++lastId;
  send({ type: "start", id, cluster: place.value.cluster, route, request });
  const received: CommandMessage[] = [];
  let wake: (() => void) | undefined;
  const cancel = (): void => {
    if (receivers.delete(id)) send({ type: "cancel", id });
    wake?.();
  };
  receivers.set(id, (message) => {
    if (message.type !== "item") receivers.delete(id);
    received.push(message);
    wake?.();
  });
  signal?.addEventListener("abort", cancel);
  try {
    for (;;) {
      signal?.throwIfAborted();
      const message = received.shift();
      if (message === undefined) {
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      } else if (message.type === "end") return message.value;
      else if (message.type === "failure") throw new CallError(message.failure);
      else {
        yield message.value;
        if (receivers.has(id)) send({ type: "next", id });
      }
    }
  } finally {
    signal?.removeEventListener("abort", cancel);
    cancel();
  }
}
