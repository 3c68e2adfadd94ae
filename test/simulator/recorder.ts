/** Records a run for its page (test/report/). It only observes, so the run and its trace hash stay the same. */
import type { Message as RaftMessage } from "../../raft/types.ts";
import type { Commit, Fault, Interval, Message, Note, Phase } from "../report/model.ts";
import type { History, Probe } from "./history.ts";
import type { Checked } from "./judge.ts";
import { describeRequest } from "./operation-text.ts";
import type { Line, TraceObserver } from "./trace.ts";
import type { World } from "./world.ts";

type Open<Type> = { -readonly [Key in keyof Type]: Type[Key] };

/** A run of an hour has millions of messages and commits. The page gets at most this number of each. */
export const MOST_DETAILS = 100_000;

/** Keeps the latest items up to a time, or without a time the first ones. */
class Excerpt<Item> {
  #items: Item[] = [];
  readonly #until: number | undefined;
  total = 0;

  constructor(until: number | undefined) {
    this.#until = until;
  }

  add(now: number, create: () => Item): Item | undefined {
    this.total++;
    if (this.#items.length >= MOST_DETAILS && (this.#until === undefined || now > this.#until)) return undefined;
    if (this.#items.length >= 2 * MOST_DETAILS) this.#items = this.items;
    const item = create();
    this.#items.push(item);
    return item;
  }

  get items(): Item[] {
    return this.#items.slice(-MOST_DETAILS);
  }
}

export class Recorder implements TraceObserver {
  /** Faults and phases that have not ended last until Infinity. */
  readonly faults: Open<Fault>[] = [];
  readonly #phases: Open<Phase>[] = [];
  readonly notes: Excerpt<Note>;
  readonly messages: Excerpt<Open<Message>>;
  readonly commits: Excerpt<Open<Commit>>;
  /** Known when the run has been judged. */
  result: { readonly history: History; readonly checked: Checked } | undefined;
  readonly #current = new Map<string, Open<Phase>>();
  readonly #pauses = new Map<string, Open<Interval>[]>();
  readonly #inFlight = new WeakMap<Uint8Array, Open<Message>>();
  #lastCommit: Open<Commit> | undefined;
  #now: () => number = () => 0;

  /** If there are too many details, those before `detailsUntil` are kept. */
  constructor(detailsUntil: number | undefined) {
    this.notes = new Excerpt(detailsUntil);
    this.messages = new Excerpt(detailsUntil);
    this.commits = new Excerpt(detailsUntil);
  }

  attach(world: World, history: History): void {
    this.#now = () => world.now;
    world.trace.observer = this;
    history.attach("recorder", () => ({ probe: (probe: Probe) => this.#probe(probe), counts: {} }));
  }

  /** A pause divides the phase in which it lies. */
  get phases(): Phase[] {
    return this.#phases.flatMap((phase) => {
      const parts: Phase[] = [];
      let { from } = phase;
      for (const pause of this.#pauses.get(phase.member) ?? []) {
        if (pause.until <= from || pause.from >= phase.until) continue;
        if (pause.from > from) parts.push({ ...phase, from, until: pause.from });
        const until = Math.min(pause.until, phase.until);
        parts.push({ ...phase, from: Math.max(from, pause.from), until, isPaused: true });
        from = until;
      }
      return parts.length > 0 && from === phase.until ? parts : [...parts, { ...phase, from }];
    });
  }

  line({ time, who, kind, detail }: Line): void {
    if (kind === "sends" || kind === "debug" || kind.startsWith("leads")) return;
    const member = /^m\d+/.exec(who)?.[0];
    if (who === "fault") this.faults.push(faultOf(time, kind, detail));
    else if (kind === "held" && member !== undefined) {
      const pauses = this.#pauses.get(member) ?? [];
      const last = pauses.at(-1);
      const until = time + Number.parseFloat(detail);
      if (last !== undefined && last.until >= time) last.until = Math.max(last.until, until);
      else pauses.push({ from: time, until });
      this.#pauses.set(member, pauses);
    } else this.#note(member ?? who, `${kind} ${detail}`, /^(info|warn|error)$/.test(kind));
    if (kind === "healed") for (const paused of this.#pauses.keys()) this.#resume(paused);
  }

  faultLasts(): () => void {
    const fault = this.faults.at(-1);
    if (fault?.until !== this.#now() || fault.from !== fault.until) return () => undefined;
    fault.until = Infinity;
    return () => {
      fault.until = this.#now();
    };
  }

  sent(sender: number, receiver: number, message: RaftMessage, bytes: Uint8Array): void {
    const now = this.#now();
    const recorded = this.messages.add(now, () => ({
      sender: `m${sender}`,
      receiver: `m${receiver}`,
      type: message.type.replace("Msg", ""),
      purpose: /Vote|Timeout|Transfer/.test(message.type)
        ? "election"
        : /App|Snap/.test(message.type)
          ? "log"
          : "other",
      text: fieldsOf(message),
      from: now,
      until: now,
      isLost: true,
    }));
    if (recorded !== undefined) this.#inFlight.set(bytes, recorded);
  }

  arrived(bytes: Uint8Array): void {
    const message = this.#inFlight.get(bytes);
    if (message === undefined) return;
    message.until = this.#now();
    message.isLost = false;
  }

  #probe(probe: Probe): void {
    const member = `m${probe.member}`;
    const { role, term = 0 } = this.#current.get(member) ?? {};
    const at = this.#now();
    if (probe.kind === "started") {
      const { vote, firstIndex, log } = probe;
      const voted = vote === 0 ? "no vote" : `a vote for m${vote}`;
      this.#note(member, `starts in term ${probe.term} with ${voted} and a log up to ${firstIndex - 1 + log.length}`);
      this.#become(member, "follower", probe.term);
    } else if (probe.kind === "ended") {
      this.#resume(member);
      this.#become(member, "down");
    } else if (probe.kind === "leader") this.#become(member, "leader", probe.term);
    else if (probe.kind === "deposed" && role === "leader") this.#become(member, "follower", term);
    else if (probe.kind === "persist" && probe.hardState !== undefined && probe.hardState.term > term) {
      this.#become(member, probe.hardState.vote === probe.member ? "candidate" : "follower", probe.hardState.term);
    } else if (probe.kind === "acknowledged" && role === "candidate" && probe.term === term) {
      this.#become(member, "follower", term);
    } else if (probe.kind === "voted" && probe.vote !== probe.member) {
      this.#note(member, `votes for m${probe.vote} in term ${probe.term}`);
    } else if (probe.kind === "committed") {
      const { index, term: of } = probe.entry;
      this.#lastCommit = this.commits.add(at, () => ({ member, index, at, text: `entry of term ${of}` }));
    } else if (probe.kind === "applied" && this.#lastCommit !== undefined) {
      const command = probe.command === undefined ? "" : `, ${describeRequest(probe.command)}`;
      this.#lastCommit.text += `${command}, revision ${probe.revision}`;
    }
  }

  #become(member: string, role: Phase["role"], term?: number): void {
    const before = this.#current.get(member);
    if (before?.role === role && before.term === term) return;
    if (before !== undefined) before.until = this.#now();
    const phase: Phase = { member, role, from: this.#now(), until: Infinity, ...(term === undefined ? {} : { term }) };
    this.#current.set(member, phase);
    this.#phases.push(phase);
  }

  #resume(member: string): void {
    const pause = this.#pauses.get(member)?.at(-1);
    if (pause !== undefined) pause.until = Math.min(pause.until, this.#now());
  }

  #note(who: string, text: string, isLog = false): void {
    const at = this.#now();
    this.notes.add(at, () => ({ who, text, at, isLog }));
  }
}

/** Reads a fault from its line in the trace, which names members by their numbers. */
function faultOf(from: number, name: string, line: string): Fault {
  const cut = /^([\d,]+) (\||-x>) ([\d,]+)$/.exec(line);
  const detail = cut === null ? line.replace(/member (\d+)/g, "m$1") : line.replace(/\d+/g, "m$&");
  // Of a partition, the smaller side is affected.
  const [side = ""] = cut === null ? [detail] : detail.split(/ \S+ /).sort((a, b) => a.length - b.length);
  const stalledUntil = /"stalledUntil":([\d.]+)/.exec(line)?.[1];
  return {
    name,
    detail: stalledUntil === undefined ? detail : (detail.split(" ")[0] ?? ""),
    members: side.match(/\bm\d+/g) ?? [],
    from,
    until: Number(stalledUntil ?? from),
  };
}

function fieldsOf(message: RaftMessage): string {
  const fields = Object.entries(message).flatMap(([name, value]) => {
    if (name === "type" || name === "from" || name === "to" || value === false) return [];
    if (Array.isArray(value)) return [`${name}=${value.length}`];
    return typeof value === "object" ? [] : [`${name}=${value}`];
  });
  return fields.join(" ");
}
