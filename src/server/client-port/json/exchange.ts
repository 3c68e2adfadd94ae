/** One HTTP request whose body matters, and its response, over HTTP/1 or HTTP/2. */
export interface Exchange {
  readonly method: string;
  /** The path without the query. */
  readonly path: string;
  /** Returns the header with this name, which must be in lower case. */
  header(name: string): string | undefined;
  /** Throws an ApiError if the client goes before the end. */
  body(): AsyncIterable<Buffer>;
  /** Whether the body ends only with the connection. */
  readonly isEndless: boolean;
  /** "127.0.0.1:53122", for logs. */
  readonly peer: string;
  /** The common name in the verified certificate of the client. */
  readonly certificateName: string | undefined;
  /** Whether the client has disconnected. */
  readonly isGone: boolean;
  /** Called when `isGone` has become true. An AbortSignal would slow down each short request. */
  onGone?: (() => void) | undefined;
  /** The status and the headers are sent together with the first part of the response. */
  begin(status: number, headers: Readonly<Record<string, string>>): void;
  /** Sends a part of the response. Resolves when the client has read enough to send more. Rejects if it has gone. */
  write(text: string): Promise<void>;
  end(): void;
  /** Closes the connection at once. */
  disconnect(): void;
}
