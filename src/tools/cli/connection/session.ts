import { rpcs } from "../../../../proto/generated/services.ts";
import type { TlsSettingNames } from "../../../client/channel.ts";
import { Connection } from "../../../client/connection.ts";
import { Endpoint } from "../../../client/endpoint.ts";
import { Endpoints } from "../../../client/endpoints.ts";
import { Login, type User } from "../../../client/login.ts";
import { RequestError } from "../../../client/request-error.ts";
import { tlsFlags } from "../../../client/tls-causes.ts";
import { LONGEST_TIMER_MS } from "../../../platform/abortable.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import { isSecureUrl } from "../../../platform/network/address.ts";
import { type OutgoingFiles, outgoingTls } from "../../../platform/tls/outgoing.ts";
import type { TlsContext } from "../../../platform/tls/tls-context.ts";
import type { TlsFiles } from "../../../platform/tls/tls-files.ts";
import type { Program } from "../command.ts";
import { adviceFor, badArguments, CommandFailure, Exit, parsedArgument, requestMessage } from "../failure.ts";
import type { Flags } from "../flags.ts";
import type { Input } from "../terminal/input.ts";
import { CommandChannel } from "./channel/command-channel.ts";
import type { MessageLimits } from "./channel/exchange.ts";
import { discoveredEndpoints } from "./discovery.ts";
import { isExplained } from "./own-certificate.ts";
import { refusePlainText } from "./plain-text.ts";
import { type Token, TokenLogin } from "./token-login.ts";

/** Members close connections that are checked more often than every five seconds. Go's client has the same limit. */
const MIN_KEEPALIVE_MS = 10_000;
/** Go's client uses this for a --keepalive-timeout of 0. */
const GRPC_KEEPALIVE_TIMEOUT_MS = 20_000;

/** How to reach a cluster, apart from the addresses. */
export interface Access {
  readonly user: User | Token | undefined;
  readonly certificateFlag: string;
  /** Of URLs with https://, and of addresses without a scheme if `isSecure`. Each call checks the files for changes. The first takes 25 ms. */
  readonly secureContext: () => Promise<TlsContext>;
  readonly isSecure: boolean;
  readonly verifiesServer: boolean;
  readonly tlsNames: TlsSettingNames;
}

export interface SessionDeps {
  readonly input: Input;
  readonly log: Logger;
}

/** The connections of one command. */
export class Session {
  readonly #flags: Flags;
  readonly #deps: SessionDeps;
  /** etcdctl sends plain text to an http:// address, whatever its other flags say. */
  readonly #guardsTls: boolean;
  readonly #opened = new Set<Connection>();
  #access: Promise<Access> | undefined;
  #addresses: Promise<readonly string[]> | undefined;
  #connection: Promise<Connection> | undefined;

  constructor(flags: Flags, deps: SessionDeps, program: Program = "quorate") {
    this.#guardsTls = program === "quorate";
    this.#flags = flags;
    this.#deps = deps;
  }

  /** The time that a request may take. */
  get timeoutMs(): number {
    return this.#flags.milliseconds("command-timeout");
  }

  /** The addresses as the user has written them. */
  get addresses(): Promise<readonly string[]> {
    this.#addresses ??= discoveredEndpoints(this.#flags, this.#deps.log).then((addresses) => {
      this.checkTls(addresses);
      return addresses;
    });
    return this.#addresses;
  }

  /** Throws if the flags ask for TLS, and one of the user's addresses has none. */
  checkTls(addresses: readonly string[], prefix: "" | "dest-" = ""): void {
    if (!this.#guardsTls) return;
    const isSecure = impliesTls(this.#flags, prefix);
    refusePlainText(
      addresses.map((address) => urlOf(address, isSecure)),
      this.#flags,
      prefix,
    );
  }

  /** The connection to all endpoints. Rejects if none can be reached, or if the login fails. */
  get connection(): Promise<Connection> {
    this.#connection ??= this.addresses.then((addresses) => this.connect(addresses));
    return this.#connection;
  }

  /** The addresses of the user, or with --cluster those of all members. */
  async memberAddresses(): Promise<readonly string[]> {
    if (!this.#flags.bool("cluster")) return await this.addresses;
    const urls = await this.#advertisedUrls();
    const plain = urls.find((url) => !isSecureUrl(url));
    if (plain === undefined || !this.#guardsTls || !(await this.logsInOverTls())) return urls;
    const advice = "Name the members in --endpoints instead of using --cluster.";
    throw new CommandFailure(
      Exit.failed,
      `a member advertises ${plain}, which would get your login without TLS`,
      advice,
    );
  }

  /** Whether there is a login, and all of the user's addresses have TLS. No other address may then get it without TLS. */
  async logsInOverTls(): Promise<boolean> {
    const given = await Promise.all((await this.addresses).map((address) => this.reach(address)));
    return given.every(({ url, access }) => isSecureUrl(url) && access.user !== undefined);
  }

  async #advertisedUrls(): Promise<readonly string[]> {
    const connection = await this.connection;
    try {
      const { members } = await connection.call(rpcs.ClusterMemberList, { linearizable: true }, { isRepeatable: true });
      return members.flatMap(({ clientURLs }) => clientURLs);
    } catch (error) {
      throw new CommandFailure(
        Exit.failed,
        `failed to fetch endpoints from etcd cluster member list: ${requestMessage(error)}`,
        adviceFor(error),
      );
    }
  }

  async connect(addresses: readonly string[], given?: Access): Promise<Connection> {
    const { connection, endpoints } = await this.#open(addresses, given);
    try {
      await endpoints.connect(Date.now() + (this.#flags.milliseconds("dial-timeout") || this.timeoutMs));
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      throw new CommandFailure(Exit.failed, error.message, isExplained(error.message) ? undefined : ADVICE);
    }
    await connection.ready().catch((error: unknown) => {
      throw new CommandFailure(Exit.noConnection, requestMessage(error), adviceFor(error));
    });
    return connection;
  }

  /** Opens a connection to all endpoints, without waiting for a member or for the login. */
  async open(): Promise<Connection> {
    return (await this.#open(await this.addresses)).connection;
  }

  /** Opens a connection to one member, without waiting for it. */
  async openMember(
    address: string,
    given?: Access,
  ): Promise<{ readonly connection: Connection; readonly endpoint: Endpoint }> {
    const { connection, endpoints } = await this.#open([address], given);
    return { connection, endpoint: endpoints.all[0] as Endpoint };
  }

  /** For other protocols than gRPC. */
  async reach(address: string): Promise<{ readonly url: string; readonly access: Access }> {
    const access = await this.#ownAccess();
    return { url: urlOf(address, access.isSecure), access };
  }

  /** The user of --user, or else the common name of --cert, which members use as the user name. */
  async userName(): Promise<string | undefined> {
    const { user } = await this.#ownAccess();
    if (user !== undefined && "token" in user) return undefined;
    const path = this.#flags.text("cert");
    if (user !== undefined || path === "") return user?.name;
    const [{ X509Certificate }, { readFile }] = await Promise.all([import("node:crypto"), import("node:fs/promises")]);
    return [new X509Certificate(await readFile(path)).toLegacyObject().subject?.CN].flat().at(-1);
  }

  close(): void {
    for (const connection of this.#opened) connection.close();
  }

  async #open(addresses: readonly string[], given?: Access) {
    const { user, certificateFlag, secureContext, isSecure, verifiesServer, tlsNames } =
      given ?? (await this.#ownAccess());
    const urls = addresses.map((address) => urlOf(address, isSecure));
    // The time for this must not count as time to connect.
    if (urls.some(isSecureUrl)) await secureContext();
    const options = {
      currentTls: async () => ({ secureContext: await secureContext() }),
      verifiesServer,
      tlsNames,
      certificateFlag,
      ...limitsOf(this.#flags),
      keepaliveMs: Math.max(MIN_KEEPALIVE_MS, this.#flags.milliseconds("keepalive-time") || LONGEST_TIMER_MS),
      keepaliveTimeoutMs: this.#flags.milliseconds("keepalive-timeout") || GRPC_KEEPALIVE_TIMEOUT_MS,
      reconnectMs: 1_000,
    };
    const endpoints = new Endpoints(urls.map((url) => new Endpoint(url, new CommandChannel(url, options))));
    const login = user !== undefined && "token" in user ? new TokenLogin(user) : new Login(user);
    const connection = new Connection(endpoints, login, this.timeoutMs);
    this.#opened.add(connection);
    connection.closed.addEventListener("abort", () => this.#opened.delete(connection));
    return { connection, endpoints };
  }

  #ownAccess(): Promise<Access> {
    this.#access ??= accessOf(this.#flags, this.#deps, "");
    return this.#access;
  }
}

const ADVICE =
  "Is a member running there? Name the addresses of your cluster with --endpoints or in ETCDCTL_ENDPOINTS.";

function limitsOf(flags: Flags): MessageLimits {
  const limit = (name: string) => (flags.number(name) > 0n ? Number(flags.number(name)) : undefined);
  const [maxRequestBytes, maxResponseBytes] = [limit("max-request-bytes"), limit("max-recv-bytes")];
  if (maxRequestBytes !== undefined && maxResponseBytes !== undefined && maxRequestBytes > maxResponseBytes) {
    throw new CommandFailure(
      Exit.noConnection,
      `gRPC message recv limit (${maxResponseBytes} bytes) must be greater than send limit (${maxRequestBytes} bytes)`,
    );
  }
  return { maxRequestBytes, maxResponseBytes };
}

/** Reads the flags for a cluster. Those of another cluster have names with a prefix. */
export async function accessOf(flags: Flags, { input, log }: SessionDeps, prefix: "" | "dest-"): Promise<Access> {
  const file = (name: string): { readonly flag: string; readonly path: string } | undefined => {
    const flag = `${prefix}${name}`;
    const path = flags.text(flag);
    if (path === "" && flags.isGiven(flag)) throw badArguments(`empty string is passed to --${flag} option`);
    return path === "" ? undefined : { flag, path };
  };
  const files = { trustedCa: file("cacert"), cert: file("cert"), key: file("key") };
  if ((files.cert === undefined) !== (files.key === undefined)) {
    throw badArguments(`--${prefix}cert and --${prefix}key are only useful together`);
  }
  let opened: Promise<TlsFiles> | undefined;
  const secureContext = async (): Promise<TlsContext> => {
    opened ??= openFiles(files, log);
    return (await opened).current().client;
  };
  const hasFiles = Object.values(files).some((each) => each !== undefined);
  // A wrong file is reported before the question for a password, and even if no address uses TLS.
  if (hasFiles) await secureContext();
  return {
    user: await userOf(flags, input, prefix),
    certificateFlag: `--${prefix}cert`,
    secureContext,
    isSecure: impliesTls(flags, prefix),
    verifiesServer: prefix !== "" || !flags.bool("insecure-skip-tls-verify"),
    tlsNames: tlsFlags(prefix),
  };
}

/** Whether an address without a scheme uses TLS. */
const impliesTls = (flags: Flags, prefix: string): boolean =>
  ["cacert", "cert", "key"].some((name) => flags.isGiven(prefix + name)) || !flags.bool(`${prefix}insecure-transport`);

async function openFiles(files: OutgoingFiles, log: Logger): Promise<TlsFiles> {
  const { TlsFiles } = await import("../../../platform/tls/tls-files.ts");
  return parsedArgument(() => new TlsFiles(outgoingTls(files), log));
}

async function userOf(flags: Flags, input: Input, prefix: "" | "dest-"): Promise<Access["user"]> {
  const token = flags.text("auth-jwt-token");
  if (prefix === "" && token !== "") return { token };
  const name = flags.text(`${prefix}user`);
  const password = flags.text(`${prefix}password`);
  if (name === "") return undefined;
  if (password !== "") return { name, password };
  // In a member's container, this variable can have the content of its password file, whose final line break the member ignores.
  const { ETCDCTL_USER, ETCD_ROOT_PASSWORD_FILE } = process.env;
  if (ETCD_ROOT_PASSWORD_FILE && name === ETCDCTL_USER && name.startsWith("root:"))
    return { name: "root", password: name.slice("root:".length).trim() };
  const colon = name.indexOf(":");
  if (colon >= 0) return { name: name.slice(0, colon), password: name.slice(colon + 1) };
  return { name, password: await input.secret(prefix === "" ? "Password: " : "Destination Password: ") };
}

export function urlOf(address: string, isSecure: boolean): string {
  if (/^[a-z]+:\/\//i.test(address)) return address;
  if (/^unixs?:/i.test(address)) return address.replace(/^(unixs?):/i, "$1://");
  return `${isSecure ? "https" : "http"}://${address}`;
}
