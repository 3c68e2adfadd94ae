/** Faults that make the link of a member slow. */
import { closeSync, constants, openSync, readSync, writeSync } from "node:fs";
import { now } from "../events.ts";
import { output } from "../network.ts";
import type { SupervisedMember } from "../supervised-member.ts";
import { effectOn, type Fault, type Faults } from "./fault.ts";

/** From linux/if_tun.h. The flags ask for IP packets without a header. */
const TUNSETIFF = 0x400454ca;
const TUN_FLAGS = 0x1001;

let tunnels = 0;

/** Creates a link whose packets this process reads. Closing the descriptor removes the link and its routes. */
async function openTunnel(name: string): Promise<number> {
  const { default: koffi } = await import("koffi");
  const ioctl = koffi.load(null).func("int ioctl(int, unsigned long, void *)");
  const descriptor = openSync("/dev/net/tun", constants.O_RDWR | constants.O_NONBLOCK);
  const request = Buffer.alloc(40);
  request.write(name);
  request.writeUInt16LE(TUN_FLAGS, 16);
  if (ioctl(descriptor, TUNSETIFF, request) !== 0) throw new Error(`cannot create ${name}: errno ${koffi.errno()}`);
  return descriptor;
}

function readPacket(descriptor: number, space: Buffer): Buffer | undefined {
  try {
    return Buffer.from(space.subarray(0, readSync(descriptor, space)));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EAGAIN") return undefined;
    throw error;
  }
}

/**
 * Routes what a member sends to its peers through this process, because many kernels have no netem. Each packet is sent
 * on once for each time that `delays` returns. Returns the number of packets.
 */
async function detour(
  { place }: SupervisedMember,
  delays: () => number[],
  during: () => Promise<void>,
): Promise<number> {
  const table = 1_000 + ++tunnels;
  const name = `detour${table}`;
  const descriptor = await openTunnel(name);
  const space = Buffer.alloc(65_536);
  let waiting: { readonly packet: Buffer; readonly dueAt: number }[] = [];
  let packets = 0;
  const pump = (time: number): void => {
    for (let packet = readPacket(descriptor, space); packet; packet = readPacket(descriptor, space)) {
      if (packet.readUInt8(0) >> 4 !== 4) continue;
      packets++;
      for (const ms of delays()) waiting.push({ packet, dueAt: now() + ms });
    }
    for (const { packet, dueAt } of waiting) if (dueAt <= time) writeSync(descriptor, packet);
    waiting = waiting.filter(({ dueAt }) => dueAt > time);
  };
  const timer = setInterval(() => pump(now()), 2);
  const rule = `iif ${place.link} lookup ${table}`;
  await output(
    "sh",
    "-ec",
    `ip link set ${name} up; ip route add default dev ${name} table ${table}; ip rule add ${rule}`,
  );
  await during();
  await output("sh", "-ec", `ip rule delete ${rule}`);
  clearInterval(timer);
  pump(Infinity);
  closeSync(descriptor);
  return packets;
}

function delaying(longestMs: number, what: string, delays: (ms: number) => number[]): Fault {
  return {
    needs: ["tunnel"],
    async run({ victim, random, last }) {
      const ms = Math.round(random.logReal(10, longestMs));
      const packets = await detour(victim, () => delays(ms), last);
      return effectOn(packets > 0 ? [victim] : [], `${what} ${ms} ms to its peers; ${packets} packets`);
    },
  };
}

/** A link has only one queue. */
const shaped = new Set<string>();

export const linkFaults: Faults = {
  delay: delaying(1_000, "a delay of", (ms) => [ms]),
  reordering: delaying(200, "packets are reordered and duplicated within", (ms) =>
    Array.from({ length: Math.random() < 0.1 ? 2 : 1 }, () => Math.random() * ms),
  ),
  "low-bandwidth": {
    needs: ["shaping"],
    async run({ victim, random, last }) {
      const { link } = victim.place;
      if (shaped.has(link)) return undefined;
      shaped.add(link);
      const rate = `${Math.round(random.logReal(50, 1_000))}kbit`;
      await output("tc", "qdisc", "add", "dev", link, "root", "tbf", "rate", rate, "burst", "4k", "latency", "1s");
      await last();
      const statistics = await output("tc", "-s", "qdisc", "show", "dev", link);
      await output("tc", "qdisc", "delete", "dev", link, "root");
      shaped.delete(link);
      return effectOn(/overlimits [1-9]/.test(statistics) ? [victim] : [], `receives ${rate}/s`);
    },
  },
};
