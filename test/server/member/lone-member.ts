import { Observer } from "../../../src/platform/metrics/observer.ts";
import { type Config, parseConfig } from "../../../src/server/config/config.ts";
import type { MemberData } from "../../../src/server/datadir/start/member-data.ts";
import { type Member, type MemberDeps, startMember } from "../../../src/server/member/member.ts";
import type { PeerTransport } from "../../../src/server/peer/transport.ts";
import type { StateMachine } from "../../../src/server/state/machine.ts";
import { silent } from "../../support/silent-logger.ts";
import { startData } from "../datadir/start-data.ts";
import { fakePasswords } from "./auth/fake-passwords.ts";

const noPeer = (): Promise<never> => Promise.reject(new Error("the cluster has no other member"));
const transport: PeerTransport = {
  send: () => undefined,
  sendSnapshot: noPeer,
  setPeers: () => undefined,
  activeSince: () => undefined,
  roundTripMs: () => undefined,
  traffic: () => undefined,
  request: noPeer,
  close: async () => undefined,
};

export function configOf(...flags: string[]): Config {
  const parsed = parseConfig(flags, {}, () => "");
  if (parsed.kind !== "run") throw new Error(`parsed as ${parsed.kind}`);
  return parsed.config;
}

/** Starts the only member of a cluster from its disk. `faults` receives each reason for which it wants to end. */
export async function startAlone(
  config: Config,
  host: Pick<MemberDeps, "env" | "disk" | "openBackend"> & Partial<MemberDeps>,
  faults: unknown[],
  change = (data: MemberData) => data,
): Promise<Member> {
  const data = await startData(config, { ...host, log: silent, askPeer: noPeer, resolveHost: async (name) => name });
  return await startMember(config, change(data), {
    log: silent,
    passwords: fakePasswords,
    observer: new Observer(),
    createTransport: async () => transport,
    onFatal: (error) => faults.push(error),
    onRemoved: () => faults.push("removed"),
    onReplaced: () => faults.push("replaced"),
    ...host,
  });
}

/** A `change` for startAlone that replaces some properties of the state machine. */
export function overriding(overridesOf: (machine: StateMachine) => Partial<StateMachine>) {
  return (data: MemberData): MemberData => {
    const overrides = overridesOf(data.machine);
    const get = (target: StateMachine, name: string): unknown => {
      const value: unknown = Reflect.get(name in overrides ? overrides : target, name);
      return typeof value === "function" ? value.bind(target) : value;
    };
    return { ...data, machine: new Proxy(data.machine, { get }) };
  };
}
