import { Random } from "../../../simulator/random.ts";
import { drawChange, drawOvertaking, drawRequest, LEASES, USERS } from "./draw.ts";
import { Member, type WatchCall } from "./member.ts";
import { type Change, type Credentials, KEYS, type Keys, type Request, Rules } from "./rules.ts";

/** A decision of the member that the rules do not give. Its seed draws the same requests again. */
export class Difference extends Error {
  constructor(seed: string, request: Request, credentials: Credentials, expected: string, found: string) {
    const asked = `${JSON.stringify(request)} by ${JSON.stringify(credentials)}`;
    super(`seed ${seed}: ${asked}\n  expected ${expected}\n  found    ${found}`);
  }
}

/** How many requests of each kind got which answer. */
export type Counts = Map<string, number>;

const ALLOWED = "allowed";
/** Errors that only a caller gets who has the permission. */
const AFTER_THE_CHECK: ReadonlySet<string> = new Set([
  "etcdserver: requested lease not found",
  "etcdserver: lease already exists",
  "etcdserver: mvcc: required revision has been compacted",
  "etcdserver: server stopped",
  "mvcc: watcher range is empty",
]);
const MAX_WATCHES = 5;
/** Made first, so that there are permissions to ask for. */
const EARLY_CHANGES = 25;
const NO_LEASES = new Map<number, readonly string[]>();

/** Done before users are enabled, so anybody may. */
const FIRST: readonly Change[] = [
  { kind: "addUser", user: "root" },
  { kind: "addRole", role: "root" },
  { kind: "grantRole", user: "root", role: "root" },
  ...USERS.map((user): Change => ({ kind: "addUser", user })),
  { kind: "enable" },
];

interface RunningWatch {
  readonly watch: WatchCall;
  readonly credentials: Credentials;
  /** Undefined if users have been disabled since the watch was created. */
  readonly user: string | undefined;
  readonly watched: Keys;
}

/** One member, asked by several users while permissions change. */
export class Comparison {
  readonly #seed: string;
  readonly #random: Random;
  readonly #counts: Counts;
  readonly #rules: Rules;
  readonly #member: Member;
  readonly #areTokensSigned: boolean;
  /** Every token that a login gave. Some are no longer valid. */
  readonly #tokens: string[] = [];
  #watches: RunningWatch[] = [];
  #decisions = 0;

  private constructor(seed: string, counts: Counts, random: Random, areTokensSigned: boolean, member: Member) {
    this.#seed = seed;
    this.#counts = counts;
    this.#random = random;
    this.#areTokensSigned = areTokensSigned;
    this.#rules = new Rules(areTokensSigned);
    this.#member = member;
  }

  /** Makes at least `requests` decisions and returns their number. Rejects with the first Difference. */
  static async run(seed: string, requests: number, counts: Counts): Promise<number> {
    const random = new Random(seed);
    const areTokensSigned = random.chance(0.3);
    const comparison = new Comparison(seed, counts, random, areTokensSigned, await Member.open(areTokensSigned));
    for (const change of FIRST) await comparison.#change(change, { kind: "none" });
    for (let change = 0; change < EARLY_CHANGES; change++) await comparison.#changeAsRoot();
    while (comparison.#decisions < requests) await comparison.#step();
    return comparison.#decisions;
  }

  async #step(): Promise<void> {
    const random = this.#random;
    if (random.chance(0.03)) this.#member.attach(random.pick(LEASES), random.pick(KEYS));
    if (random.chance(0.06)) return this.#changeAsRoot();
    const user = random.pick([...USERS, ...USERS, ...USERS, "root"]);
    const credentials = await this.#drawCredentials(user);
    if (random.chance(0.01)) return this.#change(drawChange(random, this.#rules), credentials);
    const request = drawRequest(random, this.#rules, user);
    if (request.kind === "watch") return this.#watch(request, credentials);
    return this.#compare(request, credentials);
  }

  async #changeAsRoot(): Promise<void> {
    return this.#change(drawChange(this.#random, this.#rules), await this.#login("root"));
  }

  async #drawCredentials(user: string): Promise<Credentials> {
    const random = this.#random;
    return random.weighted<() => Credentials | Promise<Credentials>>([
      [80, () => this.#login(user)],
      [8, () => ({ kind: "token", token: this.#tokens.length === 0 ? "none" : random.pick(this.#tokens) })],
      [8, () => ({ kind: "certificate", name: user })],
      [3, () => ({ kind: "none" })],
      [1, () => ({ kind: "token", token: "nonsense" })],
    ])();
  }

  /** A token that is as new as the permissions. A user who does not exist has none. */
  async #login(user: string): Promise<Credentials> {
    const rules = this.#rules;
    if (!rules.isEnabled || !rules.users.has(user)) return { kind: "certificate", name: user };
    for (const [token, login] of rules.tokens) {
      const isNew = !this.#areTokensSigned || login.revision === rules.revision;
      if (login.user === user && isNew) return { kind: "token", token };
    }
    const token = await this.#member.login(user);
    rules.loggedIn(token, user);
    this.#tokens.push(token);
    return { kind: "token", token };
  }

  async #compare(request: Request, credentials: Credentials): Promise<void> {
    const random = this.#random;
    const rules = this.#rules;
    const caller = rules.identify(credentials);
    const { leases } = this.#member;
    const isLogged = ["put", "delete", "txn", "revokeLease"].includes(request.kind);
    const overtaking = isLogged && rules.isEnabled && random.chance(0.05) ? drawOvertaking(random, rules) : undefined;
    const { error, wasOvertaken } = await this.#member.ask(request, credentials, overtaking);
    if (overtaking !== undefined && wasOvertaken) {
      rules.apply(overtaking);
      await this.#checkWatches(overtaking);
    }
    this.#judge(request, credentials, rules.refusal(caller, request, leases), error);
  }

  async #watch(request: Extract<Request, { kind: "watch" }>, credentials: Credentials): Promise<void> {
    const caller = this.#rules.identify(credentials);
    const watch = await this.#member.watch(request, credentials);
    if (typeof watch !== "string") {
      const user = this.#userOf(credentials);
      this.#watches.push({ watch, credentials, user, watched: request });
      if (this.#watches.length > MAX_WATCHES) this.#watches.shift()?.watch.cancel();
    }
    const expected = this.#rules.refusal(caller, request, NO_LEASES);
    this.#judge(request, credentials, expected, typeof watch === "string" ? watch : undefined);
  }

  async #change(change: Change, credentials: Credentials): Promise<void> {
    const request = { kind: "change", change } as const;
    const expected = this.#rules.refusal(this.#rules.identify(credentials), request, NO_LEASES);
    const { error } = await this.#member.ask(request, credentials);
    this.#judge(request, credentials, expected, error);
    if (error !== undefined) return;
    this.#rules.apply(change);
    return this.#checkWatches(change);
  }

  /** A watch ends when its user may no longer read the keys. */
  async #checkWatches(change: Change): Promise<void> {
    await this.#member.settle();
    const running: RunningWatch[] = [];
    for (const { watch, credentials, user: known, watched } of this.#watches) {
      const user = known ?? this.#userOf(credentials);
      const mayGoOn = this.#rules.mayGoOn(user, watched);
      this.#count("running watch", mayGoOn ? ALLOWED : "ended");
      const isEnded = watch.received.some(({ canceled }) => canceled);
      if (isEnded === mayGoOn) {
        const found = isEnded ? "the watch has ended" : "the watch goes on";
        const expected = `the watch of ${user ?? "nobody"} ${mayGoOn ? "goes on" : "ends"} after ${JSON.stringify(change)}`;
        throw new Difference(this.#seed, { kind: "watch", ...watched }, credentials, expected, found);
      }
      if (mayGoOn) running.push({ watch, credentials, user, watched });
      else watch.cancel();
    }
    this.#watches = running;
  }

  /** The user whom the credentials prove now. */
  #userOf(credentials: Credentials): string | undefined {
    const caller = this.#rules.identify(credentials);
    return this.#rules.isEnabled && typeof caller === "object" && caller.revision === this.#rules.revision
      ? caller.user
      : undefined;
  }

  #judge(request: Request, credentials: Credentials, refusal?: string, error?: string): void {
    this.#decisions++;
    const expected = refusal ?? ALLOWED;
    const found = error === undefined || AFTER_THE_CHECK.has(error) ? ALLOWED : error;
    this.#count(request.kind, expected);
    if (found !== expected) throw new Difference(this.#seed, request, credentials, expected, found);
  }

  #count(kind: string, answer: string): void {
    const name = `${kind}: ${answer}`;
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
  }
}
