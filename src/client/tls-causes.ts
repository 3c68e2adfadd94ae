/** Names the cause of a connection that fails because the client's settings for TLS do not fit the member. */
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { ChannelSettings, TlsSettingNames } from "./channel.ts";

/** A member that loads its data also closes connections without a word. */
const CAUSES = {
  noTls: "the member expects TLS or is still starting",
  needlessTls: "the member does not use TLS",
  unknownCa: "the member's certificate is from an unknown CA",
  noCertificate: "the member requires a client certificate",
  badCertificate: "the member refuses the client certificate",
  badCertificateOrStart: "the member refuses the client certificate or is still starting",
} as const;

const EXPLAINED = new RegExp(`(?:${Object.values(CAUSES).join("|")}) \\((.*)\\): .*`);
const CLOSED = "connection closed";
/** Less is no answer of HTTP/2, but can be an alert of TLS. */
const FRAME_HEADER_BYTES = 9;

export const tlsFlags = (prefix = ""): TlsSettingNames => ({
  ca: `--${prefix}cacert`,
  certificate: `--${prefix}cert and --${prefix}key`,
});

/** gRPC keeps only the message of a socket's error, so the cause has to be read from that message. */
export const hasTlsCause = (message: string): boolean => EXPLAINED.test(message);

export const isRefusedCertificate = (message: string): boolean => message.includes(CAUSES.badCertificate);

/** Whether a connection has failed because of the certificate of either side. */
export const isAboutCertificate = (message: string): boolean => /\bcertificate\b/.test(message);

/** Returns the error of the socket, without the cause and the advice. */
export const withoutTlsCause = (message: string): string => message.replace(EXPLAINED, "$1");

/**
 * Adds the cause and advice to the error of a socket that fails before the member's first frame. A member may close it without
 * an alert, which then becomes an error, too. Call this before the channel adds its listeners.
 */
export function explainFailure(
  socket: Socket | TLSSocket,
  { secureContext, tlsNames = tlsFlags() }: Pick<ChannelSettings, "secureContext" | "tlsNames">,
): void {
  const isSecure = "encrypted" in socket;
  let isAskedForCertificate = false;
  if (isSecure) {
    // A client learns these algorithms only from a request for its certificate. TLS 1.2 can fail before "secureConnect".
    // Deno lacks the method.
    const note = (): void => {
      isAskedForCertificate ||= socket.getSharedSigalgs?.()?.length > 0;
    };
    socket.on("keylog", note).once("secureConnect", note);
  }
  const causeOf = (text: string): readonly [cause: string, advice: string] | undefined => {
    const isRefused = text === CLOSED || /ECONNRESET|EPIPE|socket disconnected|\balert\b/.test(text);
    if (!isSecure) return isRefused ? [CAUSES.noTls, `for TLS, use https:// and ${tlsNames.ca}`] : undefined;
    if (/wrong version number|packet length too long/.test(text)) return [CAUSES.needlessTls, "use http://"];
    if (/self.signed|unable to (verify|get)|certificate signature failure|unknown authority/.test(text)) {
      return [CAUSES.unknownCa, `name its CA with ${tlsNames.ca}`];
    }
    if (!isRefused || !isAskedForCertificate) return undefined;
    if (secureContext?.options.cert === undefined) return [CAUSES.noCertificate, `use ${tlsNames.certificate}`];
    const cause = text.includes("alert") ? CAUSES.badCertificate : CAUSES.badCertificateOrStart;
    return [cause, `check ${tlsNames.certificate}, and the member's log`];
  };
  let hasFailed = false;
  const isOpening = (): boolean => !hasFailed && socket.bytesRead < FRAME_HEADER_BYTES;
  socket.on("error", (error: Error) => {
    if (!isOpening()) return;
    hasFailed = true;
    // OpenSSL's messages have several lines, with places in its source.
    const text = error.message.replace(/^.*:SSL routines:[^:]*:([^:]+):.*$/s, "$1");
    const found = causeOf(text);
    error.message = found === undefined ? text : `${found[0]} (${text}): ${found[1]}`;
  });
  const onClosed = (): void => {
    if (isOpening() && causeOf(CLOSED) !== undefined) socket.emit("error", new Error(CLOSED));
  };
  socket.once("end", onClosed).once("close", onClosed);
}
