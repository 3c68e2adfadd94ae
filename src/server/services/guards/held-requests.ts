import { errors } from "../../../api/errors.ts";
import type { RequestReceiver, ResponseStream, Rpc } from "../../../api/rpc.ts";

/** The limit for one stream. */
const MAX_REQUESTS = 1_000;
/** The memory for a request besides its content, roughly. */
const OVERHEAD_BYTES = 256;

interface Opening {
  readonly rpc: Rpc<unknown, unknown>;
  readonly ready: Promise<void>;
  readonly open: () => RequestReceiver<unknown>;
}

/** Buffers the requests of streams that wait for a login. A client that sends too many gets an error. */
export class HeldRequests {
  readonly #maxBytes: number;
  #bytes = 0;

  /** `maxBytes` is the limit for all streams together. */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Opens a stream when `ready` resolves. */
  openLater(responses: ResponseStream<unknown>, { rpc, ready, open }: Opening): RequestReceiver<unknown> {
    let held: ((receiver: RequestReceiver<unknown>) => void)[] = [];
    let heldBytes = 0;
    let receiver: RequestReceiver<unknown> | undefined;
    let isClosed = false;
    const pass = (bytes: number, event: (receiver: RequestReceiver<unknown>) => void): void => {
      if (receiver !== undefined) event(receiver);
      else if (isClosed) return;
      else if (held.length >= MAX_REQUESTS || this.#bytes + bytes > this.#maxBytes)
        responses.end(errors.tooManyRequests);
      else {
        held.push(event);
        heldBytes += bytes;
        this.#bytes += bytes;
      }
    };
    const release = (): void => {
      held = [];
      this.#bytes -= heldBytes;
      heldBytes = 0;
    };
    ready
      .then(() => {
        if (isClosed) return;
        receiver = open();
        for (const event of held) event(receiver);
        release();
      })
      .catch((error: unknown) => responses.end(error instanceof Error ? error : new Error(String(error))));
    return {
      request: (message) => pass(OVERHEAD_BYTES + rpc.request.size(message), (opened) => opened.request(message)),
      halfClosed: () => pass(0, (opened) => opened.halfClosed()),
      drained: () => receiver?.drained(),
      ending: () => receiver?.ending?.(),
      closed() {
        isClosed = true;
        release();
        receiver?.closed();
      },
    };
  }
}
