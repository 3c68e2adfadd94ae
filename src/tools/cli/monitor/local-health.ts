/**
 * The health check of the image. Asks the member that runs in this container for /health, at the address and with the TLS
 * settings of its own command line, variables and configuration file.
 */
import { readdirSync, readFileSync } from "node:fs";
import { type IncomingMessage, request as requestHttp } from "node:http";
import { request as requestHttps } from "node:https";
import { text } from "node:stream/consumers";
import { type Address, parseAddress } from "../../../platform/network/address.ts";
import { ONLY_IF_READY } from "../../../platform/network/listener.ts";
import { commandLineOf } from "../../../platform/process/process-name.ts";
import { decodeText } from "../../../platform/text-encoding.ts";
import { withSecurityLevel } from "../../../platform/tls/tls-context.ts";
import { type Config, parseConfig } from "../../../server/config/config.ts";
import type { Run } from "../command.ts";

const TIMEOUT_MS = 9_000;
/** Addresses that mean all addresses of the machine, and the one to ask. */
const LOOPBACK: ReadonlyMap<string, string> = new Map([
  ["0.0.0.0", "127.0.0.1"],
  ["::", "::1"],
]);

/** Only a ready member begins a handshake for ONLY_IF_READY. So it serves its clients, although it refused this one. */
class RefusedCertificate extends Error {
  override readonly message = "ready; /health needs the certificate of a client";
}

/** Returns the settings of the first member among these processes. */
function settingsOfMember(pids: readonly string[]): Config {
  for (const pid of pids) {
    try {
      const words = commandLineOf(pid);
      const program = words.findIndex((word) => /(^|\/)(quorate|etcd)$/.test(word));
      // The command line begins with Node until the process has named itself.
      if (program < 0 || (program > 0 && !/node$/.test(words[0] as string))) continue;
      const variables = readFileSync(`/proc/${pid}/environ`, "utf8").split("\0");
      const env = Object.fromEntries(
        variables.map((pair) => [pair.split("=", 1)[0], pair.slice(pair.indexOf("=") + 1)]),
      );
      process.chdir(`/proc/${pid}/cwd`);
      const parsed = parseConfig(words.slice(program + 1), env, (path) => decodeText(readFileSync(path)));
      if (parsed.kind === "run") return parsed.config;
    } catch {
      // The process has ended, belongs to another user, or is a subcommand.
    }
  }
  throw new Error("no member runs here");
}

/** Plain HTTP if the member has such an address, because over TLS it may want a certificate of a client. */
function addressOf({ listenMetricsUrls, listenClientUrls, listenClientHttpUrls }: Config): Address {
  const clientUrls = listenClientHttpUrls.length > 0 ? listenClientHttpUrls : listenClientUrls;
  const urls = [...listenMetricsUrls, ...clientUrls];
  const addresses = urls.flatMap((url) => parseAddress(url) ?? []);
  const found = addresses.find(({ isSecure }) => !isSecure) ?? addresses[0];
  if (found === undefined) throw new Error("the member has no client address");
  return found;
}

function ask(config: Config): Promise<IncomingMessage> {
  const address = addressOf(config);
  const place =
    address.kind === "unix"
      ? { socketPath: address.path }
      : { host: LOOPBACK.get(address.host) ?? address.host, port: address.port };
  const options = { ...place, path: "/health", timeout: TIMEOUT_MS };
  return new Promise((resolve, reject) => {
    const request = address.isSecure
      ? requestHttps(
          {
            ...options,
            ...withSecurityLevel(identityOf(config)),
            servername: ONLY_IF_READY,
            ca: [],
            rejectUnauthorized: false,
          },
          resolve,
        )
      : requestHttp(options, resolve);
    let isSecured = false;
    request.on("socket", (socket) => socket.on("secureConnect", () => (isSecured = true)));
    request.on("timeout", () => request.destroy(new Error(`no answer within ${TIMEOUT_MS} ms`)));
    request.on("error", (error: NodeJS.ErrnoException) => {
      const isRefused = isSecured && /^(ECONNRESET|ERR_SSL_.*)$/.test(error.code ?? "");
      const isStarting = address.isSecure && !isSecured && error.code === "ECONNRESET";
      if (isStarting) reject(new Error(`the member is not ready: ${error.message}`));
      else reject(isRefused ? new RefusedCertificate() : error);
    });
    request.end();
  });
}

/** The member's own certificate, which it accepts from a client if it is valid for clients, too. */
function identityOf({ clientTls }: Config): { readonly cert?: Buffer; readonly key?: Buffer } {
  const { cert, key, clientCert, clientKey } = clientTls?.files ?? {};
  const [certFile, keyFile] =
    clientCert !== undefined && clientKey !== undefined ? [clientCert, clientKey] : [cert, key];
  if (certFile === undefined || keyFile === undefined) return {};
  return { cert: readFileSync(certFile.path), key: readFileSync(keyFile.path) };
}

/** An argument can be the process id of the member. By default, it is the first that runs here. */
export const localHealth: Run = async ({ args, deps: { out } }) => {
  const given = args.filter((word) => /^\d+$/.test(word));
  try {
    const pids = given.length > 0 ? given : readdirSync("/proc").filter((name) => /^\d+$/.test(name));
    const response = await ask(settingsOfMember(pids));
    out(`${await text(response)}\n`);
    return response.statusCode === 200 ? 0 : 1;
  } catch (error) {
    out(`${error instanceof Error ? error.message : error}\n`);
    return error instanceof RefusedCertificate ? 0 : 1;
  }
};
