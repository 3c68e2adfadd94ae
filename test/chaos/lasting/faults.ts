/** The faults of the table. They act from outside of a member, so they are the same for Quorate and etcd. */
import { readFileSync, renameSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../support/until.ts";
import { applyFilter, between, type Match, oneWay } from "../faults/partitions.ts";
import type { MemberProcess } from "../member-process.ts";
import { output } from "../network.ts";
import type { Trio } from "./trio.ts";

export interface Scene {
  readonly trio: Trio;
  readonly victim: MemberProcess;
  /** The first is a follower. */
  readonly others: readonly MemberProcess[];
  /** To be called when the fault is in place. Resolves at the end of the measurement. */
  last(): Promise<void>;
}

export interface LastingFault {
  readonly title: string;
  /** "intercepted": the members run under bench/go/slowdisk. "small": each has a file system of its own. */
  readonly disks?: "intercepted" | "small";
  /** Only the clients can notice this fault, so they get their setting for it. */
  readonly isSilent?: boolean;
  /** Returns whether the fault has taken effect. It need not be undone. */
  run(scene: Scene): Promise<boolean>;
}

function dropping(title: string, matchesOf: (scene: Scene) => Match[]): LastingFault {
  return { title, run: async (scene) => (await applyFilter({ matches: matchesOf(scene) }, scene.last)) > 0 };
}

/** The packets between the victim and its peers move to a second link, so that its clients keep the fast one. */
function slowLink(title: string, rate: string): LastingFault {
  return {
    title,
    async run({ victim, others, last }) {
      const inside = victim.place.enter.join(" ");
      const queue = `root tbf rate ${rate} burst 4k latency 200ms`;
      const script = [
        `ip link add name slow type veth peer name slow netns ${victim.pid}`,
        `${inside} sh -ec 'for file in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 0 >$file; done'`,
        ...["", inside].flatMap((enter, end) => [
          `${enter} ip address add 10.77.9.${end + 1}/24 dev slow`,
          `${enter} tc qdisc add dev slow ${queue}`,
          `${enter} ip link set slow up`,
        ]),
        `ip route add ${victim.place.host} via 10.77.9.2 table 9`,
        ...others.flatMap(({ place }) => [
          `ip rule add iif ${place.link} lookup 9`,
          `${inside} ip route add ${place.host} via 10.77.9.1 src ${victim.place.host}`,
        ]),
      ];
      await output("sh", "-ec", script.join("\n"));
      await last();
      const show = "tc -s qdisc show dev slow";
      return /overlimits [1-9]/.test(await output("sh", "-ec", `${show}; ${inside} ${show}`));
    },
  };
}

function slowDisk(title: string, delay: string): LastingFault {
  return {
    title,
    disks: "intercepted",
    async run({ trio, victim, last }) {
      const file = join(trio.directory, `delay-${victim.pid}`);
      writeFileSync(`${file}.new`, delay);
      renameSync(`${file}.new`, file);
      await last();
      return trio.logOf(victim).includes("nemesis: a sync is delayed");
    },
  };
}

export const LASTING_FAULTS = {
  killed: {
    title: "killed",
    async run({ victim, last }) {
      const [wasRunning] = await Promise.all([victim.hold("SIGKILL"), last()]);
      return wasRunning && victim.pid === undefined;
    },
  },
  paused: {
    title: "paused",
    isSilent: true,
    async run({ victim, last }) {
      victim.pause();
      await last();
      return /^State:\s+T/m.test(readFileSync(`/proc/${victim.pid}/status`, "utf8"));
    },
  },
  "cut-off": dropping("cut off from its peers", ({ victim, others }) => between([victim], others)),
  "cannot-send": dropping("cannot send to its peers", ({ victim, others }) => [oneWay([victim], others)]),
  "cannot-receive": dropping("cannot receive from its peers", ({ victim, others }) => [oneWay(others, [victim])]),
  "one-peer": dropping("cut off from one follower", ({ victim, others }) => between([victim], others.slice(0, 1))),
  "large-packets": dropping("link drops large packets", ({ victim, others }) =>
    between([victim], others).map(([hook, condition]) => [hook, `${condition} meta length gt 1400`]),
  ),
  "link-1mbit": slowLink("link of 1 Mbit/s", "1mbit"),
  "link-100kbit": slowLink("link of 100 kbit/s", "100kbit"),
  "disk-hangs": slowDisk("disk hangs", "1h"),
  "disk-slow": slowDisk("disk takes 1.5 s for a sync", "1.5s"),
  "disk-full": {
    title: "disk is full",
    disks: "small",
    async run({ trio, victim, last }) {
      // It also takes the space that the member frees later, as another program's growing file would.
      const fill = `while :; do cat /dev/zero >>"$0/filler"; sleep 0.2; done >/dev/null 2>&1 &`;
      await output("sh", "-c", fill, victim.dataDir);
      await until("the disk is full", () => statfsSync(victim.dataDir).bavail === 0);
      await last();
      return /ENOSPC|no space left/i.test(trio.logOf(victim));
    },
  },
} as const satisfies Record<string, LastingFault>;

export type FaultName = keyof typeof LASTING_FAULTS;
