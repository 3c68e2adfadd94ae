import type * as http from "node:http";
import { DecodeError } from "../../proto/codec.ts";
import { unreachable } from "../../raft/assert.ts";
import type { Message, NodeId } from "../../raft/types.ts";
import { sourceOf } from "../platform/address.ts";
import type { Env } from "../platform/env.ts";
import type { Logger } from "../platform/log.ts";
import { QuietLog } from "../platform/quiet-log.ts";
import type { StreamType } from "./frames.ts";
import { claimedUrls, formatId, header, parseId, senderMismatch } from "./headers.ts";
import { describe } from "./http-client.ts";
import type { PeerLimits } from "./limits.ts";
import { decodeMessage, isForwarded } from "./message-codec.ts";
import { BodyReceiver } from "./request-body.ts";
import { SnapshotIntake } from "./snapshot-intake.ts";
import type { PeerHttpAnswer, PeerHttpHandler, PeerIdentity, SnapshotMessage } from "./transport.ts";

export interface RouterHooks {
  isRemoved(id: NodeId): boolean;
  isPeer(id: NodeId): boolean;
  /** The response's headers were sent and announce a chunked body. The callee owns the response from now on. */
  acceptStream(from: NodeId, type: StreamType, response: http.ServerResponse): void;
  /** Called for a sender that is not a known member, with the URLs that it claims. */
  addRemote(from: NodeId, urls: readonly string[]): void;
  /** Receives a message for this member from a POST. */
  receive(message: Message): void;
  /** Rejects if the snapshot is not taken. */
  receiveSnapshot(message: SnapshotMessage, file: AsyncIterable<Buffer>): Promise<void>;
  handle: PeerHttpHandler;
}

export interface RouterOptions {
  readonly env: Env;
  readonly limits: PeerLimits;
  readonly logger: Logger;
  readonly identity: PeerIdentity;
  readonly hooks: RouterHooks;
}

const STREAM_PREFIX = "/raft/stream/";
const TEXT = "text/plain; charset=utf-8";

interface Refusal {
  readonly kind: "refuse";
  readonly status: number;
  readonly text: string;
}

type DialCheck = Refusal | { readonly kind: "accept"; readonly from: NodeId; readonly type: StreamType };

function refuse(status: number, text: string): Refusal {
  return { kind: "refuse", status, text };
}

/** Serves the requests of peers. */
export class PeerRouter {
  readonly #env: Env;
  readonly #limits: PeerLimits;
  readonly #identity: PeerIdentity;
  readonly #hooks: RouterHooks;
  readonly #logger: Logger;
  readonly #quietLog: QuietLog;
  readonly #bodies: BodyReceiver;
  readonly #snapshots: SnapshotIntake;

  constructor(options: RouterOptions) {
    this.#env = options.env;
    this.#limits = options.limits;
    this.#identity = options.identity;
    this.#hooks = options.hooks;
    this.#logger = options.logger;
    this.#quietLog = new QuietLog(options.env, options.logger);
    const { env, limits, identity, hooks } = options;
    this.#bodies = new BodyReceiver(env, limits.receivingBytes, limits.bodyTimeoutMs);
    this.#snapshots = new SnapshotIntake({
      env,
      limits,
      memberId: identity.memberId,
      take: (message, file) => hooks.receiveSnapshot(message, file),
    });
  }

  route(request: http.IncomingMessage, response: http.ServerResponse): void {
    // The request and the response both emit "close" when the connection ends. An error before that gives no further
    // information.
    response.on("error", (error) => this.#logger.debug({ error: error.message }, "a peer went away before its answer"));
    response.setHeader("X-Etcd-Cluster-ID", formatId(this.#identity.clusterId));
    const path = (request.url ?? "").split("?", 1)[0] as string;
    if (path === "/raft") void this.#pipeline(request, response);
    else if (path === "/raft/snapshot") void this.#snapshot(request, response);
    else if (path === "/raft/probing") this.#probing(request, response);
    else if (path.startsWith(STREAM_PREFIX)) this.#stream(request, response, path.slice(STREAM_PREFIX.length));
    else void this.#other(request, response, path);
  }

  #stream(request: http.IncomingMessage, response: http.ServerResponse, rest: string): void {
    if (request.method !== "GET") {
      this.#methodNotAllowed(request, response, "GET");
      return;
    }
    if (request.httpVersion !== "1.1") {
      this.#refuse(request, response, 505, "a stream needs HTTP/1.1");
      return;
    }
    // The socket is still assigned to the response of an earlier request.
    if (response.socket === null) {
      this.#refuse(request, response, 400, "a stream needs a connection of its own");
      return;
    }
    response.setHeader("X-Server-Version", this.#identity.serverVersion);
    const check = this.#checkDial(request, rest);
    if (check.kind === "refuse") {
      this.#refuse(request, response, check.status, check.text);
      return;
    }
    response.writeHead(200, { "Transfer-Encoding": "chunked" });
    response.flushHeaders();
    this.#hooks.acceptStream(check.from, check.type, response);
  }

  #checkDial(request: http.IncomingMessage, rest: string): DialCheck {
    const mismatch = senderMismatch(this.#identity, request.headers);
    if (mismatch !== undefined) return refuse(412, mismatch);
    const [type, id, ...more] = rest.split("/");
    if ((type !== "message" && type !== "msgapp") || id === undefined || more.length > 0) {
      return refuse(404, "invalid path");
    }
    const from = parseId(id);
    if (from === undefined) return refuse(404, "invalid from");
    if (this.#hooks.isRemoved(from)) return refuse(410, "");
    if (!this.#hooks.isPeer(from)) {
      this.#addRemote(from, request);
      return refuse(404, "error sender not found");
    }
    if (header(request.headers, "x-raft-to") !== formatId(this.#identity.memberId)) {
      return refuse(412, "to field mismatch");
    }
    return { kind: "accept", from, type };
  }

  #addRemote(from: NodeId, request: http.IncomingMessage): void {
    const urls = claimedUrls(request.headers);
    if (urls !== undefined) this.#hooks.addRemote(from, urls);
  }

  async #pipeline(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const from = this.#checkPost(request, response);
    if (from === undefined) return;
    const received = await this.#receive(request, response, this.#limits.messageBytes);
    if (received === undefined) return;

    let message: Message;
    try {
      message = decodeMessage(received);
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      this.#refuse(request, response, 400, "error unmarshalling raft message", error.message);
      return;
    }
    const refusal = this.#checkMessage(message, from);
    if (refusal !== undefined) {
      this.#refuse(request, response, refusal.status, refusal.text);
      return;
    }
    this.#answer(request, response, { status: 204, body: "" });
    this.#hooks.receive(message);
  }

  #checkMessage(message: Message, from: NodeId): Refusal | undefined {
    if (message.to !== this.#identity.memberId) return refuse(412, "to field mismatch");
    if (message.from !== from && !isForwarded(message)) return refuse(400, "from field mismatch");
    if (message.type === "MsgSnap") return refuse(400, "snapshot outside of /raft/snapshot");
    // A new member may send votes and appends before its addition is applied here. It forwards requests only to a
    // leader that has added it. The status must not be 403, which means that the sender was removed.
    if (isForwarded(message) && !this.#hooks.isPeer(from)) return refuse(404, "error sender not found");
    return undefined;
  }

  async #snapshot(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const from = this.#checkPost(request, response);
    if (from === undefined) return;
    const outcome = await this.#snapshots.receive(from, request);
    switch (outcome.kind) {
      case "taken":
        this.#answer(request, response, { status: 204, body: "" });
        return;
      case "refused": {
        const { status, text, detail } = outcome;
        const fields = { from: formatId(from), status, text, ...(detail === undefined ? {} : { detail }) };
        this.#quietLog.warn(fields, "refused a peer's snapshot");
        this.#answer(request, response, { status, body: `${text}\n` });
        return;
      }
      case "brokeOff":
        this.#quietLog.warn({ from: formatId(from), error: outcome.reason }, "a peer's snapshot broke off");
        request.destroy();
        return;
      default:
        unreachable(outcome);
    }
  }

  /** Checks that apply to all POSTs for raft. Returns the sender, or undefined if the request was refused. */
  #checkPost(request: http.IncomingMessage, response: http.ServerResponse): NodeId | undefined {
    if (request.method !== "POST") {
      this.#methodNotAllowed(request, response, "POST");
      return undefined;
    }
    const mismatch = senderMismatch(this.#identity, request.headers);
    if (mismatch !== undefined) {
      this.#refuse(request, response, 412, mismatch);
      return undefined;
    }
    const from = parseId(header(request.headers, "x-server-from") ?? "");
    if (from === undefined) {
      this.#refuse(request, response, 400, "invalid from");
      return undefined;
    }
    const to = header(request.headers, "x-raft-to");
    if (to !== undefined && to !== formatId(this.#identity.memberId)) {
      this.#refuse(request, response, 412, "to field mismatch");
      return undefined;
    }
    if (this.#hooks.isRemoved(from)) {
      this.#refuse(request, response, 403, "cannot process message from removed member");
      return undefined;
    }
    if (!this.#hooks.isPeer(from)) this.#addRemote(from, request);
    return from;
  }

  #probing(request: http.IncomingMessage, response: http.ServerResponse): void {
    const now = new Date(this.#env.wallClock()).toISOString();
    this.#answer(request, response, { status: 200, body: `${JSON.stringify({ OK: true, Now: now })}\n` });
  }

  async #other(request: http.IncomingMessage, response: http.ServerResponse, path: string): Promise<void> {
    const body = await this.#receive(request, response, this.#limits.handlerBodyBytes);
    if (body === undefined) return;
    try {
      const answered = await this.#hooks.handle(request.method ?? "", path, body, request.headers);
      this.#answer(request, response, answered ?? { status: 404, body: "404 page not found\n" });
    } catch (error) {
      this.#logger.error({ path, error: describe(error) }, "failed to serve a peer request");
      this.#answer(request, response, { status: 500, body: "Internal Server Error\n" });
    }
  }

  /** Returns undefined if the request was refused or the sender has disconnected. */
  async #receive(
    request: http.IncomingMessage,
    response: http.ServerResponse,
    maxBytes: number,
  ): Promise<Buffer | undefined> {
    const result = await this.#bodies.receive(request, maxBytes);
    if (result.kind === "body") return result.bytes;
    if (result.kind === "tooLarge") this.#refuse(request, response, 413, "Request Entity Too Large");
    if (result.kind === "late") this.#refuse(request, response, 408, "Request Timeout");
    if (result.kind === "busy") this.#refuse(request, response, 503, "too many bytes are being received");
    return undefined;
  }

  #refuse(
    request: http.IncomingMessage,
    response: http.ServerResponse,
    status: number,
    text: string,
    detail?: string,
  ): void {
    this.#quietLog.warn(
      {
        "remote-address": sourceOf(request.socket),
        from: header(request.headers, "x-server-from"),
        path: request.url,
        status,
        ...(detail === undefined ? {} : { detail }),
      },
      `refused a peer's request: ${text}`,
    );
    this.#answer(request, response, { status, body: text === "" ? "" : `${text}\n` });
  }

  #methodNotAllowed(request: http.IncomingMessage, response: http.ServerResponse, allowed: string): void {
    this.#answer(request, response, { status: 405, headers: { Allow: allowed }, body: "Method Not Allowed\n" });
  }

  #answer(request: http.IncomingMessage, response: http.ServerResponse, what: PeerHttpAnswer): void {
    if (response.destroyed || response.headersSent) return;
    const length = Buffer.byteLength(what.body);
    if (length > 0) {
      response.setHeader("Content-Type", what.contentType ?? TEXT);
      response.setHeader("X-Content-Type-Options", "nosniff");
    }
    if (request.complete) {
      response.writeHead(what.status, what.headers);
      response.end(what.body);
      return;
    }
    // The rest of the body is not needed. But closing a connection with unread data resets it, and the sender would
    // lose the response if it had not read it yet. So it gets some time.
    response.setHeader("Connection", "close");
    if (what.status !== 204) response.setHeader("Content-Length", length);
    response.writeHead(what.status, what.headers);
    response.flushHeaders();
    if (length > 0) response.write(what.body);
    const closing = this.#env.setTimer(() => response.end(), this.#limits.lingerMs);
    response.on("close", () => closing.cancel());
  }
}
