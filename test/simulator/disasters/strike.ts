/** Builds the cluster of a disaster, writes to it, and breaks it. Notes what clients have seen, and what each source still has. */
import { must } from "../../../raft/assert.ts";
import { damageLog, damageStore, type Files, hasWholeLog, partOf } from "./damage.ts";
import { type Disaster, hasOtherTimeline, missesWrites, type Victim } from "./disaster.ts";
import { ARCHIVE, type Ledger, type Write } from "./ledger.ts";
import { type Flags, hasArchivedAll, type Machine, type Site, until } from "./machines.ts";

/** Copies of all disks after the first writes. They are only made for an operator who rolls the disks back. */
export interface Backup {
  readonly disks: ReadonlyMap<string, Files>;
  readonly writes: readonly Write[];
}

const WRITES_IN_A_ROW = 6;
/** Every third write goes to this key, so that its value is only in the newest files. */
const BUSY_KEY = "busy";
const PADDING = ".".repeat(400);

type Member = Victim & { readonly machine: Machine };

export function strike(site: Site, disaster: Disaster, ledger: Ledger): Promise<Backup> {
  return new Strike(site, disaster, ledger).run();
}

class Strike {
  readonly #site: Site;
  readonly #disaster: Disaster;
  readonly #members: readonly Member[];
  readonly #ledger: Ledger;
  readonly #writes: Write[];
  /** For each member that is being copied: the files so far, and the writes in the copy of its log. */
  readonly #copies = new Map<Member, { files: Files; logged: readonly Write[] }>();
  #backup: Backup = { disks: new Map(), writes: [] };

  constructor(site: Site, disaster: Disaster, ledger: Ledger) {
    this.#ledger = ledger;
    this.#writes = ledger.original;
    this.#site = site;
    this.#disaster = disaster;
    this.#members = disaster.members.map((victim, at) => ({
      ...victim,
      machine: must(site.machines[at], victim.name),
    }));
  }

  async run(): Promise<Backup> {
    await this.#live();
    this.#site.note("the disaster strikes");
    await this.#endProcesses();
    for (const member of this.#members) await this.#break(member);
    for (const { machine, condition } of this.#members) {
      if (!machine.isBusy && condition !== "stopped" && condition !== "lost") machine.start();
    }
    return this.#backup;
  }

  get #running(): Member[] {
    return this.#members.filter(({ machine }) => machine.isBusy);
  }

  async #live(): Promise<void> {
    const { protection, archives } = this.#disaster;
    const writer = must(this.#members.find((member) => !missesWrites(member))?.machine, "a member that stays");
    for (const { machine } of this.#members) machine.start();
    await this.#syncAll();
    if (protection === "early") await writer.enableAuthentication();
    await this.#writeRow(writer);
    await this.#backUp(writer);
    for (const { name, machine } of this.#members.filter(missesWrites)) {
      await machine.stop();
      this.#ledger.has(name, this.#writes);
    }
    await this.#syncAll();
    if (protection === "late") await writer.enableAuthentication();
    await this.#writeRow(writer);
    await this.#copyPart(0);
    await this.#writeRow(writer);
    await this.#copyPart(1);
    if (archives) {
      await until(this.#site, "the archive has all writes", () => hasArchivedAll(this.#site.machines));
      this.#ledger.has(ARCHIVE, this.#writes);
    }
    await this.#writeRow(writer);
  }

  async #backUp(writer: Machine): Promise<void> {
    const { mistakes } = this.#disaster;
    if (mistakes.some((mistake) => mistake.kind === "command" && mistake.source === "file"))
      await writer.saveSnapshot();
    if (!mistakes.some(({ kind }) => kind === "rollback")) return;
    const { machines } = this.#site;
    await Promise.all(machines.map((machine) => machine.stop()));
    const disks = new Map<string, Files>();
    for (const machine of machines) disks.set(machine.name, await machine.readFiles());
    this.#backup = { disks, writes: [...this.#writes] };
    for (const machine of machines) machine.start();
    await this.#syncAll();
  }

  /** Returns when all running members have the writes. */
  async #writeRow(writer: Machine): Promise<void> {
    for (let i = 1; i <= WRITES_IN_A_ROW; i++) {
      this.#writes.push(await this.#write(writer, i % 3 === 0 ? BUSY_KEY : `key${this.#writes.length}`));
    }
    await this.#syncAll();
  }

  async #write(machine: Machine, key: string): Promise<Write> {
    const number = this.#ledger.nextNumber();
    let revision: number | undefined;
    await until(this.#site, `${machine.name} accepts a write`, async () => {
      revision = await machine.put(key, `${number} ${PADDING}`);
      return revision !== undefined;
    });
    return { key, number, revision: must(revision, "a revision"), at: this.#site.now() };
  }

  /** The commit index reaches a disk only with the next entry, so each member writes twice. */
  async #syncAll(): Promise<void> {
    const sync = ({ name, machine }: Member) =>
      until(this.#site, `${name} has all writes`, async () => (await machine.sync()) && machine.sync());
    await Promise.all(this.#running.map(sync));
  }

  /** The last part of a copy is read after the last write. */
  async #copyPart(position: number): Promise<void> {
    for (const member of this.#members.filter(({ condition }) => condition === "copied")) {
      const part = member.copyOrder.slice(0, -1)[position];
      if (part !== undefined) await this.#copy(member, part);
    }
  }

  async #copy(member: Member, part: Victim["copyOrder"][number]) {
    const { files, logged } = this.#copies.get(member) ?? { files: [], logged: [] };
    const copy = {
      files: new Map([...files, ...partOf(await member.machine.readFiles(), part)]),
      logged: part === "log" ? [...this.#writes] : logged,
    };
    this.#copies.set(member, copy);
    return copy;
  }

  /** A member is stopped cleanly if its store must have all writes. */
  async #endProcesses(): Promise<void> {
    const ending = this.#running.filter(({ condition }) => condition !== "sound" || this.#disaster.isPowerCut);
    const needsFlush = ({ condition }: Member) => ["damaged log", "damaged store", "copied"].includes(condition);
    await Promise.all(ending.map((member) => (needsFlush(member) ? member.machine.stop() : member.machine.kill())));
  }

  async #break(member: Member): Promise<void> {
    const { name, machine, condition } = member;
    const all = [...this.#writes];
    switch (condition) {
      case "sound":
      case "stopped":
        this.#ledger.has(name, all);
        break;
      case "wrong CA":
      case "expired":
        machine.setCertificate(condition);
        this.#ledger.has(name, all);
        break;
      case "moved":
        machine.moveToNewAddress();
        this.#ledger.has(name, all);
        break;
      case "lost":
      case "empty":
      case "foreign":
        await machine.replaceFiles(new Map());
        break;
      case "damaged log":
        await machine.replaceFiles(damageLog(await machine.readFiles(), member.logDamage));
        this.#ledger.has(name, all);
        break;
      case "damaged store": {
        const files = await machine.readFiles();
        await machine.replaceFiles(damageStore(files, member.storeDamage));
        if (hasWholeLog(member, files)) this.#ledger.has(name, all);
        break;
      }
      case "copied": {
        const last = must(member.copyOrder.at(-1), "a part");
        const { files, logged } = await this.#copy(member, last);
        await machine.replaceFiles(files);
        if (last === "store" || hasWholeLog(member, files)) this.#ledger.has(name, last === "store" ? all : logged);
        break;
      }
      case "stale":
      case "forced":
        break;
    }
    if (hasOtherTimeline(member)) await this.#runAlone(member);
  }

  /** All other members are down. The member gets a timeline of its own, with one write that no other source has. */
  async #runAlone({ name, machine, condition }: Member): Promise<void> {
    const without = ["join", "join-token-file", "standby", "replica", "initial-cluster"];
    const withoutArchive = ["archive", "archive-interval", "archive-restore"];
    const flags: Flags = Object.fromEntries([...without, ...withoutArchive].map((flag) => [flag, undefined]));
    // Timelines are ordered by the second in which they began, and the clocks differ.
    await this.#site.sleep(2_000);
    machine.start({ ...flags, "force-new-cluster": condition === "forced" });
    const write = await this.#write(machine, `only-at-${name}`);
    await machine.stop();
    this.#ledger.has(name, [write]);
    this.#ledger.hasBegunAlone = true;
    if (condition === "foreign") this.#ledger.unrelated.add(write);
  }
}
