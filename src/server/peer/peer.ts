import type { ServerResponse } from "node:http";
import type { Message, NodeId } from "../../../raft/types.ts";
import type { Timer } from "../../platform/env.ts";
import type { Logger } from "../../platform/logging/log.ts";
import { QuietLog } from "../../platform/logging/quiet-log.ts";
import { doubling } from "../../platform/metrics/distribution.ts";
import type { StreamType } from "./frames.ts";
import { formatId, provesRemoval } from "./headers.ts";
import { describe, type PeerHttpClient } from "./http-client.ts";
import { isForwarded } from "./message-codec.ts";
import { messageEncoder } from "./message-frames.ts";
import { msgAppEncoder } from "./msgapp-frames.ts";
import { Pipeline } from "./pipeline.ts";
import { Reachability } from "./reachability.ts";
import { releaseFile, uploadSnapshot } from "./snapshot-upload.ts";
import { type DialerOptions, StreamDialer } from "./stream-dialer.ts";
import { StreamWriter } from "./stream-writer.ts";
import { type OutgoingSnapshot, PeerCallError, type PeerTraffic } from "./transport.ts";
import { UrlPicker } from "./url-picker.ts";

/** What the peers of a transport share. */
export interface PeerContext extends Pick<DialerOptions, "env" | "limits" | "identity" | "dialer"> {
  readonly logger: Logger;
  readonly pipelineClient: PeerHttpClient;
  readonly callClient: PeerHttpClient;
  readonly probeClient: PeerHttpClient;
  receive(message: Message): void;
  lost(id: NodeId): void;
  gone(id: NodeId): void;
  removed(): void;
}

const ABORTED = "the call was aborted";

const STREAM_TYPES: readonly StreamType[] = ["message", "msgapp"];

/**
 * Another member: two streams that this member dials and reads, two that the other member dials and this one writes,
 * a pipeline in place of each missing stream, and a snapshot transfer.
 */
export class Peer {
  readonly urls: UrlPicker;
  readonly reachability: Reachability;
  /** Measured by the last probe. */
  roundTripMs: number | undefined;
  /** The size of the messages that may wait in each of its queues. */
  queueBytes: number;
  readonly #context: PeerContext;
  readonly #id: NodeId;
  readonly #quietLog: QuietLog;
  readonly #dialers: readonly StreamDialer[];
  readonly #writers = new Map<StreamType, StreamWriter>();
  readonly #pipelines: Readonly<Record<StreamType, Pipeline>>;
  #heardAt = Number.NEGATIVE_INFINITY;
  #upload: AbortController | undefined;
  #probeTimer: Timer;
  readonly #counts = { sentBytes: 0, receivedBytes: 0, sentFailures: 0, receivedFailures: 0 };
  readonly #roundTrips = doubling(0.0001, 16);
  #closed = false;

  constructor(context: PeerContext, id: NodeId, urls: readonly string[]) {
    this.#context = context;
    this.#id = id;
    this.queueBytes = context.limits.streamQueueBytes;
    this.urls = new UrlPicker(urls);
    this.reachability = new Reachability(context.env, context.logger, formatId(id));
    this.#quietLog = new QuietLog(context.env, context.logger);
    // A follower would reject a MsgApp that overtakes another, and the leader would send its entries again.
    this.#pipelines = { message: this.#pipeline(context.limits.pipelineInFlight), msgapp: this.#pipeline(1) };
    this.#dialers = STREAM_TYPES.map((type) => this.#dialer(type));
    this.#probeTimer = this.#scheduleProbe();
  }

  get traffic(): PeerTraffic {
    const { disconnections, lostAt } = this.reachability;
    return { ...this.#counts, disconnections, lostAt, hasDialed: this.#writers.size > 0, roundTrips: this.#roundTrips };
  }

  /**
   * Returns false if the message was dropped. MsgApp has its own stream, so that other messages do not wait behind it.
   */
  send(message: Message): boolean {
    const type = message.type === "MsgApp" ? "msgapp" : "message";
    const channel = this.#writers.get(type) ?? this.#pipelines[type];
    const queued = channel.enqueue(message, this.queueBytes);
    if (!queued) this.#counts.sentFailures++;
    return queued;
  }

  /** The peer has sent something, on a stream or in a POST. */
  heard(): void {
    this.#heardAt = this.#context.env.now();
  }

  /** A failure does not mark the peer as unreachable, because a snapshot can fail for other reasons. */
  async sendSnapshot(snapshot: OutgoingSnapshot, signal: AbortSignal): Promise<void> {
    const unwanted =
      this.#upload !== undefined ? "a snapshot is already being sent" : signal.aborted ? ABORTED : undefined;
    if (unwanted !== undefined) {
      releaseFile(snapshot.file);
      throw new PeerCallError(unwanted, false);
    }
    const upload = new AbortController();
    const aborted = (): void => upload.abort(ABORTED);
    signal.addEventListener("abort", aborted);
    this.#upload = upload;
    try {
      const options = { ...this.#context, urls: this.urls, reachability: this.reachability, signal: upload.signal };
      const { status, headers, text, sentBytes } = await uploadSnapshot(options, snapshot);
      this.#counts.sentBytes += sentBytes;
      if (status !== 204) {
        if (provesRemoval(this.#context.identity, { status, headers }, text)) this.#context.removed();
        throw new PeerCallError(`refused with ${status}${text === "" ? "" : `: ${text}`}`, true);
      }
      if (!this.#closed) this.reachability.succeeded();
    } catch (error) {
      this.#counts.sentFailures++;
      throw error;
    } finally {
      signal.removeEventListener("abort", aborted);
      this.#upload = undefined;
    }
  }

  /** Starts to write to a stream that the peer has dialled. Replaces the previous stream of this type. */
  acceptStream(type: StreamType, response: ServerResponse): void {
    const { env, limits, logger } = this.#context;
    const encoder = type === "message" ? messageEncoder() : msgAppEncoder();
    const replaced = this.#writers.get(type);
    const writer = new StreamWriter(env, limits, encoder, response, {
      heardAt: () => this.#heardAt,
      onWritten: (bytes) => {
        this.#counts.sentBytes += bytes;
      },
      onClose: (reason) => {
        this.#writers.delete(type);
        if (this.#closed) return;
        logger.warn(
          { "stream-writer-type": type, "remote-peer-id": formatId(this.#id), error: reason },
          "lost TCP streaming connection with remote peer",
        );
        this.#sendFailed(type, reason);
      },
    });
    this.#writers.set(type, writer);
    // The stream must not overtake the entries in the pipeline.
    for (const message of type === "msgapp" ? this.#pipelines.msgapp.takeAll() : []) {
      if (!this.send(message)) this.#context.lost(this.#id);
    }
    if (replaced !== undefined) {
      replaced.close();
      this.#context.lost(this.#id);
    }
    logger.info(
      { "stream-writer-type": type, "remote-peer-id": formatId(this.#id) },
      "established TCP streaming connection with remote peer",
    );
    this.reachability.succeeded();
  }

  /**
   * Removes the peer. Messages that wait for it are still sent, because they may commit its own removal. Nothing more
   * is received or reported.
   */
  retire(): void {
    this.#stop("the member was removed from the peers");
    for (const writer of this.#writers.values()) writer.finish();
  }

  close(): void {
    this.#stop("the peer transport is closed");
    for (const writer of this.#writers.values()) writer.close();
    this.#writers.clear();
    for (const type of STREAM_TYPES) this.#pipelines[type].close();
  }

  #stop(reason: string): void {
    this.#closed = true;
    this.#probeTimer.cancel();
    for (const dialer of this.#dialers) dialer.close();
    this.#upload?.abort(reason);
  }

  #sendFailed(channel: string, reason: string): void {
    if (this.#closed) return;
    this.#counts.sentFailures++;
    // A POST can fail after the streams have opened. Nothing would then make the peer active again.
    if (this.#writers.size < STREAM_TYPES.length) this.reachability.failed(channel, reason);
    this.#context.lost(this.#id);
  }

  #pipeline(pipelineInFlight: number): Pipeline {
    return new Pipeline({
      ...this.#context,
      limits: { ...this.#context.limits, pipelineInFlight },
      client: this.#context.pipelineClient,
      urls: this.urls,
      onSent: (bytes) => {
        this.#counts.sentBytes += bytes;
        this.reachability.succeeded();
      },
      onFailure: (reason) => this.#sendFailed("pipeline", reason),
    });
  }

  #dialer(type: StreamType): StreamDialer {
    const { logger } = this.#context;
    const fields = { "stream-reader-type": type, "remote-peer-id": formatId(this.#id) };
    return new StreamDialer({
      ...this.#context,
      urls: this.urls,
      type,
      peerId: this.#id,
      onMessage: (message) => this.#received(message),
      onBytes: (count) => {
        this.#counts.receivedBytes += count;
        this.heard();
      },
      onConnected: () => {
        logger.info(fields, "established TCP streaming connection with remote peer");
        this.reachability.succeeded();
      },
      onFailure: (reason, established) => {
        if (established) {
          this.#counts.receivedFailures++;
          logger.warn({ ...fields, error: reason }, "lost TCP streaming connection with remote peer");
        } else {
          this.#quietLog.warn({ ...fields, error: reason }, "failed to dial a stream of remote peer; trying on");
        }
        if (reason.endsWith("cluster ID mismatch")) {
          // Start scripts wait for this field.
          const line = { ...fields, error: "cluster ID mismatch" };
          this.#quietLog.warn(line, "request sent was ignored by remote peer due to cluster ID mismatch");
        }
        this.reachability.failed(type, reason);
      },
      onPortsClosed: () => {
        if (this.#writers.size === 0) this.#context.gone(this.#id);
      },
    });
  }

  #received(message: Message): void {
    const { identity } = this.#context;
    const isMisaddressed = message.to !== identity.memberId || (message.from !== this.#id && !isForwarded(message));
    if (!isMisaddressed && message.type !== "MsgSnap") {
      this.#context.receive(message);
      return;
    }
    this.#counts.receivedFailures++;
    const { type, from, to } = message;
    this.#quietLog.warn(
      { "remote-peer-id": formatId(this.#id), type, from: formatId(from), to: formatId(to) },
      "dropped a message that does not belong on this stream",
    );
  }

  #scheduleProbe(): Timer {
    return this.#context.env.setTimer(() => void this.#probe(), this.#context.limits.probeIntervalMs);
  }

  async #probe(): Promise<void> {
    const { env, limits, probeClient, logger } = this.#context;
    const startedAt = env.now();
    try {
      const timeoutMs = limits.answerTimeoutMs;
      const { status } = await probeClient.call(this.urls.current(), {
        method: "GET",
        path: "/raft/probing",
        timeoutMs,
      });
      this.roundTripMs = status === 200 ? env.now() - startedAt : undefined;
      if (this.roundTripMs !== undefined) {
        this.#roundTrips.observe(this.roundTripMs / 1_000);
        this.reachability.probed();
      }
    } catch (error) {
      this.roundTripMs = undefined;
      logger.debug({ "remote-peer-id": formatId(this.#id), error: describe(error) }, "a probe of a peer failed");
    }
    if (!this.#closed) this.#probeTimer = this.#scheduleProbe();
  }
}
