import { TlsContext } from "../platform/tls/tls-context.ts";
import type { ChannelSettings, TlsSettings } from "./channel.ts";
import { checkOptions, type OptionNames } from "./known-options.ts";
import { functionError, resultOf } from "./option-function.ts";

export interface TlsOptions {
  /** The authorities that may have signed the members' certificates. Default: those of the operating system. */
  readonly ca?: string | Uint8Array;
  readonly cert?: string | Uint8Array;
  readonly key?: string | Uint8Array;
  /** Accept any certificate of a member. Only for tests. */
  readonly insecureSkipVerify?: boolean;
}

const TLS_OPTIONS: OptionNames<TlsOptions> = { ca: true, cert: true, key: true, insecureSkipVerify: true };

/** Converts the option `tls`. Throws if OpenSSL cannot use fixed options. */
export function tlsSettingsOf(
  tls: TlsOptions | (() => unknown) | undefined,
): TlsSettings & Pick<ChannelSettings, "currentTls"> {
  if (typeof tls === "object") checkOptions("connect({ tls })", tls, TLS_OPTIONS);
  if (typeof tls !== "function") return tls ? settingsOf(tls) : {};
  const currentTls = async (): Promise<TlsSettings> => {
    const options = checked(await resultOf("tls", tls));
    try {
      return settingsOf(options);
    } catch (error) {
      throw functionError("tls", `has returned a cert and a key that cannot be used: ${(error as Error).message}`);
    }
  };
  return { currentTls };
}

function settingsOf(options: TlsOptions): TlsSettings {
  const { ca, cert, key, insecureSkipVerify } = options;
  if (ca?.length === 0) throw new TypeError("tls.ca is empty. To trust the CAs of the system, leave it out");
  const pem = (value: string | Uint8Array): string | Buffer => (typeof value === "string" ? value : Buffer.from(value));
  const own = {
    ...(cert !== undefined && { cert: pem(cert) }),
    ...(key !== undefined && { key: pem(key) }),
  };
  return {
    secureContext: new TlsContext(own, ca === undefined ? undefined : Buffer.from(ca)),
    verifiesServer: insecureSkipVerify !== true,
  };
}

/** A function may read a file while it is written. An empty `ca` must not make the client trust the system's CAs. */
function checked(result: unknown): TlsOptions {
  if (typeof result !== "object" || result === null || Symbol.iterator in result) {
    throw functionError("tls", "must return { ca, cert, key }");
  }
  const options: TlsOptions = result;
  const unknown = Object.entries(options).find(([name, value]) => !(name in TLS_OPTIONS) && value !== undefined);
  if (unknown !== undefined)
    throw functionError("tls", `must return { ca, cert, key }, and no ${JSON.stringify(unknown[0])}`);
  for (const name of ["ca", "cert", "key"] as const) {
    if (options[name] !== undefined && !isWholePem(options[name])) {
      throw functionError("tls", `must return the whole content of a PEM file as ${name}`);
    }
  }
  if ((options.cert === undefined) !== (options.key === undefined)) {
    throw functionError("tls", "must return cert and key together");
  }
  return options;
}

function isWholePem(value: unknown): boolean {
  if (typeof value !== "string" && !ArrayBuffer.isView(value)) return false;
  const text = Buffer.from(value as Uint8Array).toString();
  const begins = text.match(/-----BEGIN /g)?.length;
  return begins !== undefined && begins === text.match(/-----END [^-]+-----/g)?.length;
}
