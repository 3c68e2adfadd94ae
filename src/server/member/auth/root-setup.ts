import { hasRun } from "../../../../storage/stored-json.ts";
import { PATIENT } from "../../../api/call-limits.ts";
import { errors } from "../../../api/errors.ts";
import type { RootPassword } from "../../config/root-password.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { ROOT } from "../../state/auth/auth-state.ts";
import type { Command } from "../../state/command.ts";
import type { Auth } from "../../state/machine.ts";
import type { Passwords } from "./passwords.ts";

type Step = "add" | "grant" | "enable";

/**
 * Returns undefined if the users and roles are not those of an unfinished setup. Their revision begins at 1, and each change
 * raises it, also `auth disable`.
 */
function nextStep(auth: Auth): Step | undefined {
  if (auth.isEnabled) return undefined;
  if (auth.revision === 1) return "add";
  const root = auth.user(ROOT);
  if (root === undefined || root.options?.noPassword === true) return undefined;
  if (auth.revision === 2) return "grant";
  return auth.revision === 3 && root.roles.includes(ROOT) ? "enable" : undefined;
}

/**
 * Enables authentication in a new cluster, with etcd's three commands. The replicated state alone tells the next one, so any
 * member can continue after a crash. A command that another member has already sent changes nothing.
 */
export class RootSetup {
  readonly #replicator: Replicator;
  readonly #passwords: Passwords;
  readonly #password: RootPassword;
  /** Once it has begun, a write through a member without the password does not end the setup. */
  #isRunning = false;

  constructor(replicator: Replicator, passwords: Passwords, password: RootPassword) {
    this.#replicator = replicator;
    this.#passwords = passwords;
    this.#password = password;
  }

  /** Whether this member has never served, and its cluster is unused. Any other cluster may have clients without a password. */
  get isPending(): boolean {
    const { auth, cluster, leases, mvcc } = this.#replicator.machine;
    if (this.#isRunning) return true;
    if (mvcc.currentRevision > 1 || leases.size > 0) return false;
    return !hasRun(cluster.member(this.#replicator.memberId)) && nextStep(auth) !== undefined;
  }

  /** Must follow a read barrier, and succeed before the member announces itself. Can be repeated unless it throws ConfigError. */
  async run(): Promise<void> {
    const { machine, log } = this.#replicator;
    if (this.isPending) await this.#enable(this.#password());
    if (machine.auth.isEnabled) return;
    const advice = "add the user root with the role root, and run `quorate auth enable`";
    log.warn({ advice }, "authentication is off: the root password applies only to a new cluster");
  }

  async #enable(password: string): Promise<void> {
    const { machine, log, reads } = this.#replicator;
    const { auth } = machine;
    this.#isRunning = true;
    const hashedPassword = Buffer.from(await this.#passwords.hash(password, PATIENT), "latin1").toString("base64");
    const commands: Record<Step, Command> = {
      add: { authUserAdd: { name: ROOT, password: "", hashedPassword, options: { noPassword: false } } },
      grant: { authUserGrantRole: { user: ROOT, role: ROOT } },
      enable: { authEnable: {} },
    };
    // Hashing takes a while.
    await reads.barrier(PATIENT);
    for (let step = nextStep(auth); step !== undefined; step = nextStep(auth)) {
      await this.#replicator.propose(commands[step]).catch((error: unknown) => {
        // Another member was faster: it has added root, or has enabled authentication.
        if (error !== errors.userExists && error !== errors.userEmpty) throw error;
      });
    }
    this.#isRunning = false;
    if (!auth.isEnabled) return;
    log.info({ user: ROOT }, "enabled authentication for the new cluster");
    const stored = Buffer.from(auth.user(ROOT)?.password ?? []).toString("latin1");
    if (await this.#passwords.matches(password, stored, PATIENT)) return;
    log.warn({}, "root has another password than this member was given: the first one that a member has set counts");
  }
}
