import type { Timer } from "../../../../platform/env.ts";
import type { ConnectionParts } from "./connection-parts.ts";
import {
  ConnectionError,
  ErrorCode,
  Flag,
  FrameType,
  INITIAL,
  MAX_FRAME_BYTES,
  MAX_WINDOW,
  protocolError,
  Setting,
} from "./protocol.ts";

const NO_BYTES: Buffer = Buffer.alloc(0);
const SETTING_BYTES = 6;

/** Sends the server's settings and applies the client's (RFC 9113 §6.5). */
export class SettingsExchange {
  /** The client's SETTINGS_INITIAL_WINDOW_SIZE: how much may be sent on a new stream. */
  streamWindowBytes: number = INITIAL.windowBytes;
  /** Whether the client's settings have arrived. They must be its first frame. */
  isReceived = false;
  readonly #parts: ConnectionParts;
  #isAcknowledged = false;
  #timer: Timer | undefined;

  constructor(parts: ConnectionParts) {
    this.#parts = parts;
  }

  /** Sends the server's settings. The client must send its own, and acknowledge these, within a time limit. */
  start(maxStreams: number): void {
    const { limits } = this.#parts.server;
    const settings: readonly (readonly [number, number])[] = [
      [Setting.maxConcurrentStreams, maxStreams],
      [Setting.initialWindowSize, limits.streamWindowBytes],
      [Setting.maxHeaderListSize, limits.headerListBytes],
      [Setting.headerTableSize, limits.headerTableBytes],
      [Setting.maxFrameSize, limits.frameBytes],
    ];
    const payload = Buffer.alloc(settings.length * SETTING_BYTES);
    for (const [i, [id, value]] of settings.entries()) {
      payload.writeUInt16BE(id, i * SETTING_BYTES);
      payload.writeUInt32BE(value, i * SETTING_BYTES + 2);
    }
    const { writer } = this.#parts.output;
    writer.frame(FrameType.settings, Flag.none, 0, payload);
    const more = limits.connectionWindowBytes - INITIAL.windowBytes;
    if (more > 0) writer.numberFrame(FrameType.windowUpdate, 0, more);
    this.#timer = this.#parts.startTimer(() => {
      this.#parts.client.late(ErrorCode.settingsTimeout, "the client did not complete the settings exchange in time");
    }, limits.handshakeMs);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  received(flags: number, streamId: number, buffer: Buffer, start: number, end: number): void {
    if (streamId !== 0) throw protocolError("SETTINGS on a stream");
    const bytes = end - start;
    if ((flags & Flag.ack) !== 0) {
      this.#acknowledged(bytes);
      return;
    }
    if (bytes % SETTING_BYTES !== 0) throw new ConnectionError(ErrorCode.frameSizeError, "SETTINGS of a wrong length");
    this.#parts.client.spend(this.#parts.client.settings, "SETTINGS frames");
    this.isReceived = true;
    let windowBytes = this.streamWindowBytes;
    for (let at = start; at < end; at += SETTING_BYTES) {
      const id = buffer.readUInt16BE(at);
      const value = buffer.readUInt32BE(at + 2);
      this.#apply(id, value);
      if (id === Setting.initialWindowSize) windowBytes = value;
    }
    this.#setStreamWindow(windowBytes);
    this.#parts.output.writer.frame(FrameType.settings, Flag.ack, 0, NO_BYTES);
    this.#parts.output.flushSoon();
    if (this.#isAcknowledged) this.stop();
  }

  #acknowledged(bytes: number): void {
    if (bytes !== 0) throw new ConnectionError(ErrorCode.frameSizeError, "SETTINGS acknowledged with a payload");
    if (this.#isAcknowledged) this.#parts.client.spend(this.#parts.client.idleFrames, "unexpected acknowledgements");
    this.#isAcknowledged = true;
    if (this.isReceived) this.stop();
  }

  /** §6.5.2. Settings that are not listed here do not affect the server. */
  #apply(id: number, value: number): void {
    if (id === Setting.headerTableSize) this.#parts.output.headers.setTableSize(value);
    if (id === Setting.enablePush && value > 1) throw protocolError("SETTINGS_ENABLE_PUSH is neither 0 nor 1");
    // Only checked: the server's frames never exceed the smallest value that is allowed.
    if (id === Setting.maxFrameSize && (value < INITIAL.frameBytes || value > MAX_FRAME_BYTES)) {
      throw protocolError("SETTINGS_MAX_FRAME_SIZE is out of range");
    }
    if (id === Setting.initialWindowSize && value > MAX_WINDOW) {
      throw new ConnectionError(ErrorCode.flowControlError, "SETTINGS_INITIAL_WINDOW_SIZE is out of range");
    }
  }

  /**
   * §6.9.2. Called once per frame, not once per setting: a frame can hold thousands of settings, and a connection can
   * have tens of thousands of streams.
   */
  #setStreamWindow(bytes: number): void {
    const difference = bytes - this.streamWindowBytes;
    if (difference === 0) return;
    this.streamWindowBytes = bytes;
    for (const stream of this.#parts.streams.all()) {
      if (!stream.changeSendWindow(difference)) {
        throw new ConnectionError(ErrorCode.flowControlError, "a stream's window is too large by SETTINGS");
      }
      this.#parts.output.windowChanged(stream);
    }
  }
}
