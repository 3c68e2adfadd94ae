/** Checks the command line of `quorate certs`. */
import { isIP } from "node:net";
import { parseUrl } from "../../../../platform/network/is-url.ts";
import type { ParsedWords } from "../../flags.ts";
import { parseRoles, type Role } from "./roles.ts";

export const AUTHORITY_DAYS = 3_650;
const CLIENT_PORT = 2379;
/** A name becomes a folder and a common name, which has at most 64 characters. */
const NAME = /^[\p{L}\d_][\p{L}\d_.@:+-]{0,63}$/u;
const HOST_NAME = /^(?=.{1,253}$)(\*\.)?(\w[\w-]{0,62}\.)*\w[\w-]{0,62}$/;

/** Where clients reach a member. Its peers use the next port. */
export interface Place {
  readonly host: string;
  readonly port: number;
}

/** The owner of a certificate. */
export interface Holder {
  readonly kind: "member" | "client";
  readonly name: string;
  readonly hosts: readonly string[];
  /** Only for a member that gets a configuration file. */
  readonly place?: Place;
}

const STEPS = ["trust", "sign", "retire"] as const;
export type RotationStep = (typeof STEPS)[number];

export interface Request {
  readonly dir: string;
  readonly days: number;
  readonly renews: boolean;
  /** Whether new configuration files are for the systemd unit. */
  readonly systemd: boolean;
  readonly step: RotationStep | undefined;
  readonly holders: readonly Holder[];
  /** By the name of the member. */
  readonly roles: ReadonlyMap<string, Role>;
}

export function parseRequest({ args, flags }: ParsedWords): Request {
  const [dir, days, renew] = [flags.text("dir"), flags.text("days"), flags.bool("renew")];
  // An empty value is one empty name, which is refused.
  const list = (name: string): string[] => flags.given.get(name)?.split(",") ?? [];
  const stepName = flags.given.get("rotate-ca");
  if (dir === "") throw new Error("--dir is empty: name a directory");
  if (!/^[1-9]\d*$/.test(days) || Number(days) > AUTHORITY_DAYS) {
    throw new Error(`--days must be a whole number from 1 to ${AUTHORITY_DAYS}, not "${days}"`);
  }
  const clients = list("client").map((name): Holder => ({ kind: "client", name, hosts: [] }));
  const holders = [...args.map(parseMember), ...clients];
  if (renew && holders.length > 0) throw new Error("--renew renews all certificates: leave out either it or the names");
  const step = STEPS.find((each) => each === stepName);
  if (step !== stepName) throw new Error(`--rotate-ca must be trust, sign or retire, not "${stepName}"`);
  if (step && (renew || holders.length > 0))
    throw new Error("--rotate-ca covers all certificates: leave out --renew and the names");
  if (step && step !== "sign" && flags.isGiven("days"))
    throw new Error(`--days has no effect on the step ${step}: give it with --rotate-ca sign`);
  if (!renew && !step && holders.length === 0) throw new Error("name a member or a --client, or give --renew");
  checkNames(holders);
  const configured = holders.filter(({ place }) => place !== undefined).map(({ name }) => name);
  const roles = parseRoles(configured, list("replica"), list("leader-priority"));
  return { dir, days: Number(days), renews: renew, systemd: flags.bool("systemd"), step, holders, roles };
}

function checkNames(holders: readonly Holder[]): void {
  const seen = new Set<string>();
  for (const { name } of holders) {
    if (!NAME.test(name)) {
      throw new Error(
        `invalid name "${name}": use up to 64 letters, digits and _.@:+-, beginning with a letter or digit`,
      );
    }
    // Some file systems ignore the case.
    if (seen.has(name.toLowerCase())) throw new Error(`the name "${name}" is given twice: each needs its own folder`);
    seen.add(name.toLowerCase());
  }
}

function parseMember(word: string): Holder {
  const [, name, list] = /^([^=]*)=([^=]*)$/.exec(word) ?? [];
  if (name === undefined || list === undefined) {
    throw new Error(`"${word}" is not NAME=HOST: write members like m1=10.0.0.1 m2=db2.example.com`);
  }
  const [first = "", ...others] = list.split(",").map((host) => host.trim());
  const [, withoutPort = first, digits = CLIENT_PORT] = /^(\[.*\]|[^:]*):(\d+)$/.exec(first) ?? [];
  const [host, port] = [parseHost(withoutPort, name), Number(digits)];
  if (port < 1 || port > 65_534) throw new Error(`the port of ${name} must be from 1 to 65534, not ${digits}`);
  const hosts = [...new Set([host, ...others.map((other) => parseHost(other, name)), "localhost", "127.0.0.1", "::1"])];
  return { kind: "member", name, hosts, ...(!host.startsWith("*") && { place: { host, port } }) };
}

function parseHost(text: string, name: string): string {
  const host = text.toLowerCase().replace(/^\[(.*)\]$|^(.*)\.$/, "$1$2");
  if (host === "0.0.0.0" || host === "::") {
    throw new Error(`invalid host "${text}" of ${name}: give the address at which others reach this member`);
  }
  // A URL cannot have a mistyped IP address, and reads a small number as an address.
  const isName = HOST_NAME.test(host) && parseUrl(`https://${host}`)?.hostname === host.toLowerCase();
  if (isName || (isIP(host) !== 0 && !host.includes("%"))) return host;
  throw new Error(
    `invalid host "${text}" of ${name}: give an IP address, a DNS name in ASCII or *.DOMAIN, without a scheme. ` +
      "Only the first host may have a port",
  );
}
