import type { IncomingMessage, ServerResponse } from "node:http";
import { DecodeError } from "../../../proto/codec.ts";
import type { Message, NodeId } from "../../../raft/types.ts";
import { QuietLog } from "../../platform/logging/quiet-log.ts";
import { remoteOf, sourceOf } from "../../platform/network/address.ts";
import { isFromWebPage } from "./browser-requests.ts";
import type { StreamType } from "./frames.ts";
import { claimedUrls, formatId, header, isOfCluster, parseId, senderMismatch } from "./headers.ts";
import { describe } from "./http-client.ts";
import { decodeMessage, isForwarded } from "./message-codec.ts";
import type { PeerContext } from "./peer.ts";
import { BodyReceiver, type Refusal } from "./request-body.ts";
import { BrokenBodyError } from "./snapshot-body.ts";
import { SnapshotIntake } from "./snapshot-intake.ts";
import { SEGMENTS_PATH, SNAPSHOT_PATH } from "./snapshot-upload.ts";
import { claimHeaders, refusesRequest, TIMELINE_MISMATCH } from "./timeline-claim.ts";
import { type PeerCallbacks, type PeerHttpAnswer, type PeerHttpHandler, SnapshotRefusedError } from "./transport.ts";

export interface RouterHooks
  extends Pick<PeerCallbacks, "isRemoved" | "onMessage" | "onSnapshot" | "handle" | "placeholderText"> {
  isPeer(id: NodeId): boolean;
  /** The response's headers were sent and announce a chunked body. The callee owns the response from now on. */
  acceptStream(from: NodeId, type: StreamType, response: ServerResponse): void;
  /** Called for a sender that is not a known member, with the URLs that it claims. */
  addRemote(from: NodeId, urls: readonly string[]): void;
}

export interface RouterOptions extends Pick<PeerContext, "env" | "limits" | "logger" | "identity"> {
  readonly hooks: RouterHooks;
}

export const STREAM_PREFIX = "/raft/stream/";
const TEXT = "text/plain; charset=utf-8";
const NO_CONTENT: PeerHttpAnswer = { status: 204, body: "" };

/** A refusal is also logged. Undefined if the sender has disconnected, or if the response has become a stream. */
type Reply = PeerHttpAnswer | Refusal | undefined;

function refusal(status: number, text: string): Refusal {
  return { status, text };
}

function unavailable(reason: string): PeerHttpAnswer {
  return { status: 503, body: `${reason}\n` };
}

function methodNotAllowed(allowed: string): PeerHttpAnswer {
  return { status: 405, headers: { Allow: allowed }, body: "Method Not Allowed\n" };
}

/** Serves the requests that need no member: probes, and those of a handler. */
export class RequestRouter {
  protected readonly quietLog: QuietLog;
  protected readonly bodies: BodyReceiver;
  readonly #options: Pick<PeerContext, "env" | "limits" | "logger">;
  readonly #handle: PeerHttpHandler;

  constructor(options: Pick<PeerContext, "env" | "limits" | "logger">, handle: PeerHttpHandler) {
    this.#options = options;
    this.#handle = handle;
    this.quietLog = new QuietLog(options.env, options.logger);
    this.bodies = new BodyReceiver(options.env, options.limits);
  }

  route(request: IncomingMessage, response: ServerResponse): void {
    const { logger } = this.#options;
    // The request and the response both emit "close" when the connection ends. An error before that gives no further
    // information.
    response.on("error", (error) => logger.debug({ error: error.message }, "a peer went away before its answer"));
    const send = (reply: Reply): void => {
      if (reply !== undefined) this.#answer(request, response, "text" in reply ? this.#refuse(request, reply) : reply);
    };
    const reply = isFromWebPage(request)
      ? refusal(403, "the peer port serves no web pages")
      : this.serve(request, (request.url ?? "").split("?", 1)[0] as string, response);
    if (reply instanceof Promise) reply.then(send).catch((error: unknown) => this.#abort(request, response, error));
    else send(reply);
  }

  #abort({ url }: IncomingMessage, response: ServerResponse, error: unknown): void {
    this.#options.logger.error({ path: url, error: describe(error) }, "failed to serve a peer request");
    response.destroy();
  }

  protected serve(request: IncomingMessage, path: string, _response: ServerResponse): Reply | Promise<Reply> {
    return this.#other(request, path);
  }

  async #other(request: IncomingMessage, path: string): Promise<Reply> {
    const { limits, logger } = this.#options;
    const body = await this.bodies.receive(request, limits.handlerBodyBytes);
    if (!Buffer.isBuffer(body)) return body;
    if (path === "/raft/probing") {
      const now = new Date(this.#options.env.wallClock()).toISOString();
      return { status: 200, body: `${JSON.stringify({ OK: true, Now: now })}\n` };
    }
    try {
      const answer = await this.#handle(request.method ?? "", path, body, request.headers, remoteOf(request.socket));
      return answer ?? { status: 404, body: "404 page not found\n" };
    } catch (error) {
      logger.error({ path, error: describe(error) }, "failed to serve a peer request");
      return { status: 500, body: "Internal Server Error\n" };
    }
  }

  #refuse({ socket, headers, url }: IncomingMessage, { text, ...fields }: Refusal): PeerHttpAnswer {
    const sender = { "remote-address": sourceOf(socket), from: header(headers, "x-server-from") };
    this.quietLog.warn({ ...sender, path: url, ...fields }, `refused a peer's request: ${text}`);
    return { status: fields.status, body: text === "" ? "" : `${text}\n` };
  }

  #answer(request: IncomingMessage, response: ServerResponse, what: PeerHttpAnswer): void {
    if (response.destroyed || response.headersSent) return;
    const length = Buffer.byteLength(what.body);
    if (length > 0) {
      response.setHeader("Content-Type", what.contentType ?? TEXT);
      response.setHeader("X-Content-Type-Options", "nosniff");
    }
    if (what.status !== 204) response.setHeader("Content-Length", length);
    if (request.complete) {
      response.writeHead(what.status, what.headers);
      response.end(what.body);
      return;
    }
    // The rest of the body is not needed. But closing a connection with unread data resets it, and the sender would
    // lose the response if it had not read it yet. So it gets some time.
    response.setHeader("Connection", "close");
    response.writeHead(what.status, what.headers);
    response.flushHeaders();
    if (length > 0) response.write(what.body);
    const closing = this.#options.env.setTimer(() => response.end(), this.#options.limits.lingerMs);
    response.on("close", () => closing.cancel());
  }
}

/** Also serves Raft, for one transport. */
export class PeerRouter extends RequestRouter {
  readonly #options: RouterOptions;
  readonly #snapshots: SnapshotIntake;

  constructor(options: RouterOptions) {
    const { env, limits, identity, hooks } = options;
    super(options, hooks.handle);
    this.#options = options;
    this.#snapshots = new SnapshotIntake({ env, limits, memberId: identity.memberId, onSnapshot: hooks.onSnapshot });
  }

  /** The member heals or joins, and takes no part in Raft. */
  get refusesStreams(): boolean {
    return this.#options.hooks.placeholderText !== undefined;
  }

  protected override serve(request: IncomingMessage, path: string, response: ServerResponse): Reply | Promise<Reply> {
    const { identity } = this.#options;
    response.setHeader("X-Etcd-Cluster-ID", formatId(identity.clusterId));
    for (const [name, value] of Object.entries(claimHeaders(identity))) response.setHeader(name, value);
    // Not logged here, because it is normal until a new member has learned its timeline.
    if (this.#isOfOtherTimeline(request, path)) return { status: 412, body: `${TIMELINE_MISMATCH}\n` };
    if (path === "/raft" || path === SNAPSHOT_PATH || path === SEGMENTS_PATH) {
      const from = this.#checkPost(request);
      if (typeof from !== "bigint") return from;
      if (!this.#options.hooks.isPeer(from)) this.#addRemote(from, request);
      return path === "/raft" ? this.#pipeline(request, from) : this.#snapshot(request, from);
    }
    if (path.startsWith(STREAM_PREFIX)) return this.#stream(request, response, path.slice(STREAM_PREFIX.length));
    return super.serve(request, path, response);
  }

  /** An unknown sender is remembered, so that this member can ask it about its timeline. */
  #isOfOtherTimeline(request: IncomingMessage, path: string): boolean {
    const { identity, hooks } = this.#options;
    const { headers } = request;
    const from = parseId(header(headers, "x-server-from") ?? "");
    if (!isOfCluster(identity, headers) || !refusesRequest(identity, path, headers, from)) return false;
    if (from !== undefined && !hooks.isPeer(from)) this.#addRemote(from, request);
    return true;
  }

  #stream(request: IncomingMessage, response: ServerResponse, rest: string): Reply {
    const { identity, hooks } = this.#options;
    if (request.method !== "GET") return methodNotAllowed("GET");
    if (request.httpVersion !== "1.1") return refusal(505, "a stream needs HTTP/1.1");
    // The socket is still assigned to the response of an earlier request.
    if (response.socket === null) return refusal(400, "a stream needs a connection of its own");
    response.setHeader("X-Server-Version", identity.serverVersion);
    const mismatch = senderMismatch(identity, request.headers);
    if (mismatch !== undefined) return refusal(412, mismatch);
    const [type, id, ...more] = rest.split("/");
    if ((type !== "message" && type !== "msgapp") || id === undefined || more.length > 0) {
      return refusal(404, "invalid path");
    }
    const from = parseId(id);
    if (from === undefined) return refusal(404, "invalid from");
    if (hooks.isRemoved(from)) return refusal(410, "");
    if (hooks.placeholderText !== undefined) return unavailable(hooks.placeholderText);
    if (!hooks.isPeer(from)) {
      this.#addRemote(from, request);
      return refusal(404, "error sender not found");
    }
    const [own, to] = [formatId(identity.memberId), header(request.headers, "x-raft-to")];
    if (to !== own) {
      // Start scripts wait for this text.
      const fields = { "local-member-id": own, "remote-peer-id-from": id, "remote-peer-id-header": to };
      this.quietLog.warn(fields, "ignored streaming request; ID mismatch");
      return refusal(412, "to field mismatch");
    }
    response.writeHead(200, { "Transfer-Encoding": "chunked" });
    response.flushHeaders();
    hooks.acceptStream(from, type, response);
    return undefined;
  }

  #addRemote(from: NodeId, request: IncomingMessage): void {
    const urls = claimedUrls(request.headers);
    if (urls !== undefined) this.#options.hooks.addRemote(from, urls);
  }

  /** Checks that apply to all POSTs for raft. Returns the sender if the request passes them. */
  #checkPost({ method, headers }: IncomingMessage): NodeId | Reply {
    const { identity, hooks } = this.#options;
    if (method !== "POST") return methodNotAllowed("POST");
    const mismatch = senderMismatch(identity, headers);
    if (mismatch !== undefined) return refusal(412, mismatch);
    const from = parseId(header(headers, "x-server-from") ?? "");
    if (from === undefined) return refusal(400, "invalid from");
    const to = header(headers, "x-raft-to");
    if (to !== undefined && to !== formatId(identity.memberId)) return refusal(412, "to field mismatch");
    return hooks.isRemoved(from) ? refusal(403, "cannot process message from removed member") : from;
  }

  async #pipeline(request: IncomingMessage, from: NodeId): Promise<Reply> {
    const { limits, identity, hooks } = this.#options;
    const body = await this.bodies.receive(request, limits.messageBytes);
    if (!Buffer.isBuffer(body)) return body;
    // After the body, so that the connection stays open.
    if (hooks.placeholderText !== undefined) return unavailable(hooks.placeholderText);
    let message: Message;
    try {
      message = decodeMessage(body);
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      return { status: 400, text: "error unmarshalling raft message", detail: error.message };
    }
    if (message.to !== identity.memberId) return refusal(412, "to field mismatch");
    if (message.from !== from && !isForwarded(message)) return refusal(400, "from field mismatch");
    if (message.type === "MsgSnap") return refusal(400, "snapshot outside of /raft/snapshot");
    // A new member may send votes and appends before its addition is applied here. It forwards requests only to a
    // leader that has added it. The status must not be 403, which means that the sender was removed.
    if (isForwarded(message) && !hooks.isPeer(from)) return refusal(404, "error sender not found");
    hooks.onMessage(message);
    return NO_CONTENT;
  }

  async #snapshot(request: IncomingMessage, from: NodeId): Promise<Reply> {
    try {
      await this.#snapshots.receive(from, request);
      return NO_CONTENT;
    } catch (error) {
      if (error instanceof BrokenBodyError) {
        this.quietLog.warn({ from: formatId(from), error: error.message }, "a peer's snapshot broke off");
        request.destroy();
        return undefined;
      }
      const reason =
        error instanceof SnapshotRefusedError
          ? refusal(error.status, error.message)
          : { status: 500, text: "failed to take the snapshot", detail: describe(error) };
      this.quietLog.warn({ from: formatId(from), ...reason }, "refused a peer's snapshot");
      return { status: reason.status, body: `${reason.text}\n` };
    }
  }
}
