/** Makes the calls to a store. The SDK repeats a failed request twice; this file decides about longer waits. */
import { setTimeout as sleep } from "node:timers/promises";
import { S3Client } from "@aws-sdk/client-s3";
import { explained, StoreError, withoutCredentials } from "./s3-errors.ts";
import { readSettings } from "./s3-settings.ts";
import { type Exchange, exchanges, transport, trustForContainerCredentials } from "./s3-transport.ts";

export interface Patience {
  /** Whether an earlier thread has had a proper answer. */
  readonly hasAnswered: boolean;
  /** Gets the failure before each wait. */
  readonly onRetry: (problem: string) => void;
  /** The limit of the first call. The default allows for one lost DNS query. */
  readonly firstCallMs?: number;
  /** How long a store may fail without any progress. With one more attempt, the default stays below the limit of a call to the thread. */
  readonly outageMs?: number;
}

const MAX_PAUSE_MS = 5_000;

/** Sends one command with the options, and throws WrongAnswerError unless the answer is right. */
type Work<T> = (client: S3Client, options: { abortSignal: AbortSignal }, exchange: Exchange) => Promise<T>;

async function connect() {
  // This thread has its own copy of the variables.
  process.env["AWS_EC2_METADATA_DISABLED"] ||= "true";
  process.env["AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED"] = "true";
  const settings = await readSettings();
  const requestHandler = transport(settings.ca);
  trustForContainerCredentials(settings.ca);
  // The client passes this setting to its providers of credentials. That for single sign-on would not use the client's handler.
  const forProviders = { clientConfig: { requestHandler } };
  const client = new S3Client({
    ...settings.client,
    ...forProviders,
    followRegionRedirects: true,
    // Other checksums than MD5 need headers and an encoding that several providers refuse.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    // The SDK would send large bodies through another agent, which has no CA bundle.
    expectContinueHeader: false,
    requestHandler,
  });
  return { client, settings };
}

export class Session {
  readonly #patience: Required<Patience>;
  #connection: ReturnType<typeof connect> | undefined;
  #hasAnswered: boolean;
  #isFirst: boolean;

  constructor(patience: Patience) {
    this.#patience = { firstCallMs: 6_000, outageMs: 180_000, ...patience };
    this.#hasAnswered = patience.hasAnswered;
    this.#isFirst = !patience.hasAnswered;
  }

  async call<T>(work: Work<T>, kind?: "download" | "large upload"): Promise<T> {
    const mayBeStale = this.#connection !== undefined;
    try {
      return await this.#attempt(work, kind);
    } catch (error) {
      if (mayBeStale && error instanceof StoreError && error.remedy === "renew") return await this.#attempt(work, kind);
      throw error;
    }
  }

  /**
   * Returns a function that pauses after each failure of one outage, or throws the failure if waiting is of no use.
   * A store that has never answered properly is more likely a wrong setting than an outage.
   */
  outage(): (error: unknown) => Promise<void> {
    let [end, pauseMs] = [Number.POSITIVE_INFINITY, 50];
    return async (error) => {
      end = Math.min(end, performance.now() + this.#patience.outageMs);
      if (!(error instanceof StoreError && error.remedy === "wait" && this.#hasAnswered) || performance.now() >= end)
        throw error;
      this.#patience.onRetry(error.message);
      await sleep(pauseMs * (0.5 + Math.random() / 2));
      pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS);
    };
  }

  async #attempt<T>(work: Work<T>, kind: string | undefined): Promise<T> {
    let timer: NodeJS.Timeout | undefined;
    try {
      this.#connection ??= connect();
      const { client, settings } = await this.#connection;
      const keys = await client.config.credentials().catch((error: Error) => {
        throw withoutCredentials(error, settings);
      });
      const [abort, exchange] = [new AbortController(), { isDownload: kind === "download" }];
      exchanges.set(abort.signal, exchange);
      if (this.#isFirst && kind !== "large upload") timer = setTimeout(() => abort.abort(), this.#patience.firstCallMs);
      const result = await work(client, { abortSignal: abort.signal }, exchange).catch((error: Error) => {
        throw explained(error, exchange, settings, [keys.sessionToken, keys.secretAccessKey, keys.accessKeyId]);
      });
      this.#hasAnswered = true;
      return result;
    } catch (error) {
      // The next call reads the files again, unless the store has accepted the credentials.
      if (!(error instanceof StoreError) || error.code === "" || error.remedy === "renew") this.#connection = undefined;
      throw error;
    } finally {
      clearTimeout(timer);
      this.#isFirst = false;
    }
  }
}
