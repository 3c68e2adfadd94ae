import { type Config, parseConfig } from "../../../src/server/config/config.ts";
import { DRILL_MARK } from "../../../src/server/config/drill.ts";
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import { Machine } from "../machine.ts";
import { ARCHIVE_URL } from "../sim-archive.ts";
import { peerUrl } from "../sim-network.ts";
import { textOf } from "../supervisor.ts";
import { Process, type ProcessEvents } from "./process.ts";
import { MAX_MEMBERS, type Scene } from "./scene.ts";

export const RECIPIENT = "age1simulated";
/** The lower numbers are those of the first site, of twins and of strangers. */
const FIRST_STANDBY_HOST = 11;

/** The place of one member. Its disk stays when it is switched off. */
export class Pod extends Machine {
  readonly name = `m${this.number}`;
  url = peerUrl(this.number);
  /** A former address that --join still has. */
  staleUrl: string | undefined;
  /** The number of members in its settings. */
  size = 0;
  /** Its process is started again whenever it ends. */
  isOn = false;
  /** Settings that differ from those of the others. */
  flags: Readonly<Record<string, string | boolean>> = {};
  /** Its settings have --replica. */
  asReplica = false;
  priority: number | undefined;
  /** False from when its member is a replica until an operator orders a change of roles. */
  mayVote = true;
  process: Process | undefined;

  /** Like the snapshot of a virtual machine's disk. */
  copyDisk(): MemoryDisk {
    return this.disk.crash((changes) => changes);
  }

  get hasLog(): boolean {
    return this.disk.paths().some((path) => /^\/data\/member\/wal\/[^/]+\.wal$/.test(path));
  }
}

type Settings = Pick<Pod, "name" | "url" | "size" | "flags" | "asReplica" | "priority" | "disk">;

/** Starts and stops processes as an orchestrator does. It knows nothing about the cluster. */
export class Fleet {
  /** The first site. */
  readonly pods: readonly Pod[];
  /** The second site. Its members are replicas between the episodes. */
  readonly standby: readonly Pod[];
  /** The machines of a second cluster in the same network. */
  strangers: readonly Pod[] = [];
  size: number;
  encrypts: boolean;
  readonly #scene: Scene;
  readonly #events: Pick<ProcessEvents, "onLogged" | "onReady">;

  constructor(scene: Scene, events: Pick<ProcessEvents, "onLogged" | "onReady">) {
    const { setup, hardware, random } = scene;
    this.#scene = scene;
    this.#events = events;
    this.encrypts = setup.encrypts;
    this.size = setup.members;
    this.pods = Array.from({ length: MAX_MEMBERS }, (_, i) => new Pod(i + 1, hardware, random.split(`pod ${i}`)));
    this.standby = Array.from({ length: setup.replicas }, (_, i) => {
      const pod = new Pod(FIRST_STANDBY_HOST + i, hardware, random.split(`replica ${i}`));
      pod.asReplica = true;
      pod.mayVote = false;
      return pod;
    });
    if (setup.hasPriorities) for (const pod of this.all) pod.priority = pod.random.pick([0, 1, 1, 2, 3]);
  }

  get all(): Pod[] {
    return [...this.pods, ...this.standby];
  }

  /** The wanted pods of both sites. */
  get members(): Pod[] {
    return [...this.wanted, ...this.standby];
  }

  get wanted(): Pod[] {
    return this.pods.slice(0, this.size);
  }

  get serving(): Process[] {
    return this.all.flatMap(({ process }) => (process?.server ? process : []));
  }

  initialMembers(size = this.size): Pod[] {
    const { flags, founders } = this.#scene.setup;
    return this.pods.slice(0, flags === "chart" ? size : founders);
  }

  switchOn(pod: Pod, afterMs = pod.random.logReal(10, 3_000)): void {
    pod.isOn = true;
    pod.size = this.size;
    this.#startIn(pod, afterMs);
  }

  switchOff(pod: Pod): void {
    pod.isOn = false;
    pod.process?.stop();
  }

  powerOff(pod: Pod): void {
    pod.isOn = false;
    pod.process?.end(pod.random.pick(["kill", "power loss"] as const));
  }

  loseDisk(pod: Pod): void {
    pod.process?.end(pod.random.pick(["kill", "power loss"] as const));
    pod.disk = new MemoryDisk();
    this.#scene.world.note(pod.name, "loses its disk");
    this.#scene.counts.add("lost disk");
  }

  /** The log stays, so the member still knows its id. */
  async loseStore(pod: Pod): Promise<void> {
    pod.process?.end("kill");
    await pod.disk.removeTree("/data/member/state");
    await pod.disk.syncDirectory("/data/member");
    this.#scene.world.note(pod.name, "loses its store");
    this.#scene.counts.add("lost store");
  }

  configOf({ name, url, size, flags: own, asReplica, priority, disk }: Settings, listed?: readonly Pod[]): Config {
    const { setup, hardware } = this.#scene;
    const initialMembers = listed ?? this.initialMembers(size);
    const flags = {
      name,
      "data-dir": "/data",
      "initial-advertise-peer-urls": url,
      join: initialMembers.map((initialMember) => initialMember.staleUrl ?? initialMember.url),
      ...(setup.namesStandby && !listed && { standby: this.standby.map((pod) => pod.url).join() }),
      "join-token-file": "/token",
      ...(setup.flags !== "plain" && { "cluster-size": size }),
      ...(setup.archives && {
        archive: ARCHIVE_URL,
        "archive-interval": `${setup.intervalSeconds}s`,
        "archive-retention": `${setup.retentionSeconds}s`,
        "archive-restore": true,
        "archive-identity-file": "/identity",
        "archive-recipient": this.encrypts ? RECIPIENT : "",
      }),
      ...(asReplica && { replica: true }),
      "leader-priority": priority ?? "",
      ...own,
      "snapshot-catchup-entries": hardware.windowEntries,
      "max-wals": hardware.keepSegments,
      "wal-segment-bytes": hardware.segmentBytes,
      "backend-batch-interval": `${hardware.flushMs}ms`,
    };
    const words = Object.entries(flags).flatMap(([flag, value]) => (value === "" ? [] : `--${flag}=${value}`));
    const isOfDrill = (dataDir: string): boolean => disk.paths().includes(`${dataDir}/member/${DRILL_MARK}`);
    const parsed = parseConfig(words, {}, () => "", undefined, undefined, isOfDrill);
    if (parsed.kind !== "run") throw new Error("a configuration that does not run");
    // A second cluster has the same URLs in a network of its own. Its label gives it other member ids, as other URLs would.
    return { ...parsed.config, initialClusterToken: parsed.config.initialClusterToken + this.#scene.label };
  }

  #startIn(pod: Pod, milliseconds: number): void {
    const scene = this.#scene;
    scene.world.schedule(undefined, milliseconds, "power on", () => {
      if (!pod.isOn || pod.process !== undefined) return;
      pod.process = new Process(scene, pod, this.configOf(pod), {
        ...this.#events,
        onFatal: (error) => {
          // A member that serves waits for room. Only a start or a stop may fail.
          const mayFail = pod.diskState.full && (pod.process?.server === undefined || pod.process.isStopping);
          if (mayFail && textOf(error).includes("ENOSPC")) scene.counts.add("start or stop on a full volume");
          else scene.fail("member", `${pod.name} ended itself: ${textOf(error)}`);
        },
        onEnded: () => {
          pod.process = undefined;
          this.#startIn(pod, pod.random.logReal(10, 4_000));
        },
      });
    });
  }
}
