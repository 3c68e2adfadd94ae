import { LARGEST_SHARES } from "../../../../platform/memory/shares.ts";

const KIB = 1024;
const MIB = 1024 * KIB;

export type Http2Limits = Readonly<typeof DEFAULT_HTTP2_LIMITS>;

/** All limits of the HTTP/2 server, except those of gRPC calls (`rpcDefaults`), and the reason for each. */
export const DEFAULT_HTTP2_LIMITS = {
  /**
   * Open streams of one connection, also if --max-concurrent-streams is higher.
   */
  openStreams: 65_536,
  /** The cost of the open streams of all connections (stream-share.ts). Without it, ten thousand connections could use up the memory. */
  memberStreams: LARGEST_SHARES.memberStreams,
  /**
   * Decoded headers of one request, counted as in RFC 9113 §6.5.2. The longest usual header is a token of a few hundred
   * bytes.
   */
  headerListBytes: 64 * KIB,
  /**
   * Encoded headers of one request. A client that exceeds this has ignored the announced limit, and loses its
   * connection.
   */
  headerBlockBytes: 128 * KIB,
  /** Frames of one header block. A limit in bytes is not enough, because CONTINUATION frames can be empty. */
  continuationFrames: 64,
  /** The size of the dynamic table for a client's headers. This is the default of RFC 7541. */
  headerTableBytes: 4 * KIB,
  /** The number of decoded header blocks in the cache of a connection, and the largest encoded block that is cached. */
  cachedHeads: 64,
  cachedHeadBytes: 512,
  /**
   * The largest frame that a client may send. Larger frames would delay other streams. This is the default of RFC 9113.
   */
  frameBytes: 16 * KIB,
  /** The receive window of a stream, as in etcd. A larger request waits for its turn (uploads.ts). */
  streamWindowBytes: 64 * KIB,
  /** The requests that have such a turn: more than the largest write window. At most a quarter of `memberReceivingBytes`. */
  uploadBytes: 16 * MIB,
  /** The receive window of a connection. On a LAN, a client can send less than this before a WINDOW_UPDATE reaches it. */
  connectionWindowBytes: 4 * MIB,
  /**
   * Memory for incomplete messages, and for the headers and requests of running calls, per connection and for all
   * connections together. It is more than the largest request (--max-request-bytes).
   */
  connectionReceivingBytes: LARGEST_SHARES.connectionReceivingBytes,
  memberReceivingBytes: LARGEST_SHARES.memberReceivingBytes,
  /**
   * Encoded output that the socket has not written. Above this, responses wait in their streams, where they are
   * counted.
   */
  outputBytes: 256 * KIB,
  /**
   * Above this much unread output, the server stops reading from the connection. The output can exceed `outputBytes`
   * only by answers to control frames and new calls.
   */
  unreadOutputBytes: MIB,
  /**
   * Streams that the client or the server resets. A reset costs the client nothing, but the server a call
   * (CVE-2023-44487).
   */
  resets: { burst: 5_000, perSecond: 500 },
  /**
   * Resets of older streams are not limited: the client has waited for the response, most likely until its deadline.
   */
  youngStreamMs: 1_000,
  /**
   * SETTINGS frames, each of which must be acknowledged. grpc-go sends about twelve while it measures its bandwidth.
   */
  settings: { burst: 100, perSecond: 10 },
  /** Frames without an effect: empty DATA, PRIORITY, unknown types, and frames of closed streams. */
  idleFrames: { burst: 5_000, perSecond: 500 },
  /**
   * The number of reset streams that are remembered. Frames that the client sent before it received the reset are valid
   * (§5.1).
   */
  rememberedResets: 1_024,
  /** After this much work on the requests of one connection, its next ones wait for the next turn of the event loop. */
  readTurnMs: 4,
  /** A renewal waits at most twice this long for the pauses of its connection (pause-limit.ts). The shortest usual lease has 2 s. */
  unreadRenewalMs: 500,
  /** The time for the client to send its SETTINGS and to acknowledge those of the server. */
  handshakeMs: 10_000,
  /** The time for the client to send the headers of a request. */
  headersMs: 10_000,
  /**
   * The longest time that the acknowledgement of a PING waits (client-pings.ts). Clients that check their connection allow seconds.
   */
  pingAckDelayMs: 100,
  /**
   * The longest time that the normal end of a keep-alive stream waits for other output. Clients that open a stream for each
   * renewal do not wait for that end, and sending it at once would add a third to the writes of a cluster.
   */
  keepAliveEndDelayMs: 10,
  /** The time for the client to read the last GOAWAY before the connection is closed. */
  lingerMs: 500,
  /**
   * Decompressed bytes of the requests of one connection. 1 KiB can inflate to 1 MiB, and the event loop is blocked
   * meanwhile: it inflates a few hundred MiB per second. Clients that write as much as a disk can store stay below this
   * rate.
   */
  inflatedBytes: { burst: 128 * MIB, perSecond: 32 * MIB },
  /**
   * The sizes between which responses are compressed for clients that use gzip. Compressing smaller ones saves nothing,
   * and compressing larger ones blocks the event loop for too long.
   */
  gzipMinBytes: KIB,
  gzipMaxBytes: MIB,
};
