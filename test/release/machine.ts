/** A minimal Debian without Node, in a folder. scripts/test/test-release.sh makes it, and the release. */
import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect } from "vitest";
import { runRecorded } from "../manual/blocks.ts";
import { Cluster, freePlaces, MemberProcess, root } from "../support/cluster.ts";
import { type CommandResult, run } from "../support/etcdctl.ts";
import { freePorts } from "../support/ports.ts";

export const release = join(root, "release");
export const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { version: string };

/** Returns a variable that scripts/test/test-release.sh sets. */
export function prepared(name: string): string {
  const value = process.env[name];
  if (value === undefined) throw new Error(`${name} is not set: run these tests with \`npm run test:release\``);
  return value;
}

export class Machine {
  readonly directory = mkdtempSync(join(tmpdir(), "quorate-release-"));
  /** Shell commands, with the root in `$root`. Each process has mounts of its own, so none outlives the test. */
  readonly #mounts = [
    'mount --bind "$root" "$root"',
    'mount -t proc proc "$root/proc"',
    'mount --rbind /dev "$root/dev"',
  ];

  constructor(original = prepared("QUORATE_DEBIAN_ROOT")) {
    execFileSync("cp", ["--archive", `${original}/.`, this.directory]);
    chmodSync(this.directory, 0o755);
    // Saves time: the machine never loses power.
    this.write("/etc/dpkg/dpkg.cfg.d/test", "force-unsafe-io\n");
  }

  /** The path of one of the machine's files, as seen from outside. */
  path(inside: string): string {
    return join(this.directory, inside);
  }

  read(inside: string): string {
    return readFileSync(this.path(inside), "utf8");
  }

  write(inside: string, content: string, mode = 0o644): void {
    mkdirSync(dirname(this.path(inside)), { recursive: true });
    writeFileSync(this.path(inside), content, { mode });
  }

  /** Shows a folder from outside to all later processes, read-only. */
  share(outside: string, inside: string): void {
    mkdirSync(this.path(inside), { recursive: true });
    this.#mounts.push(`mount --bind -o ro '${outside.replaceAll("'", "'\\''")}' "$root${inside}"`);
  }

  /** From now on, processes can write only to `writable`, /tmp and /dev/shm. The last two allow no programs, as in a strict container. */
  harden(writable: string): void {
    this.#mounts.push(
      `mount --bind "$root${writable}" "$root${writable}"`,
      ...["/tmp", "/dev/shm"].map((folder) => `mount -t tmpfs -o noexec,nosuid,nodev tmpfs "$root${folder}"`),
      'mount -o remount,bind,ro "$root"',
    );
  }

  /** The arguments of `unshare` that run a command inside. A user other than root has no capabilities. */
  #enter(command: readonly string[], user: string): string[] {
    const script = `root=$1; shift; ${this.#mounts.join("; ")}; exec chroot "$root" "$@"`;
    const ids = [`--reuid=${user}`, `--regid=${user}`, "--clear-groups"];
    const drop = user === "root" ? [] : ["setpriv", ...ids, "--inh-caps=-all", "--bounding-set=-all", "--no-new-privs"];
    const env = ["env", "-i", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"];
    return ["--mount", "sh", "-ec", script, "sh", this.directory, ...env, ...drop, ...command];
  }

  /** Runs a shell script without input. */
  try(script: string, user = "root", timeoutMs = 90_000): Promise<CommandResult> {
    return run("unshare", this.#enter(["bash", "-eu", "-o", "pipefail", "-c", `exec </dev/null\n${script}`], user), {
      timeoutMs,
    });
  }

  /** Returns the output of a script that must succeed. */
  async run(script: string, user = "root", timeoutMs?: number): Promise<string> {
    const { code, stdout, stderr } = await this.try(script, user, timeoutMs);
    expect(code, `${script}\n${stdout}${stderr}`).toBe(0);
    return stdout;
  }

  /** Runs a block of the manual in /mnt, where the tests put the folder `release`. The machine has no sudo. */
  type(block: string): Promise<string> {
    return runRecorded(block, (text) =>
      this.run(`sudo() { "$@"; }; echo 'APT::Get::Assume-Yes "true";' >/etc/apt/apt.conf.d/yes; cd /mnt\n${text}`),
    );
  }

  member({ name, dataDir, client, peer }: Place, command: readonly string[], user: string): MemberProcess {
    return new MemberProcess(name, dataDir, client, peer, this.#enter(command, user), "unshare");
  }

  /** The members are not started. `destroy` of the cluster also removes the machine. */
  cluster(members: readonly MemberProcess[]): Cluster {
    return new Cluster(members, this.directory);
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }
}

export interface Place {
  readonly name: string;
  readonly dataDir: string;
  readonly client: number;
  readonly peer: number;
  /** The content of its configuration file. */
  readonly config: string;
}

/** Returns the members of a new cluster, with free ports. */
export async function placesOf(dataDirs: readonly string[]): Promise<Place[]> {
  const places = (await freePlaces(dataDirs.length)).map((place, i) => ({ ...place, dataDir: dataDirs[i] as string }));
  return places.map((place) => ({
    ...place,
    config: `name: ${place.name}
data-dir: ${place.dataDir}
listen-client-urls: http://127.0.0.1:${place.client}
advertise-client-urls: http://127.0.0.1:${place.client}
listen-peer-urls: http://127.0.0.1:${place.peer}
initial-advertise-peer-urls: http://127.0.0.1:${place.peer}
initial-cluster: ${places.map(({ name, peer }) => `${name}=http://127.0.0.1:${peer}`).join()}
`,
  }));
}

/** Moves the sample configuration in /etc/quorate.yaml to free ports. */
export async function placeOfSample(machine: Machine): Promise<Place> {
  const [client, peer] = (await freePorts(2)) as [number, number];
  const config = machine.read("/etc/quorate.yaml").replaceAll(":2379", `:${client}`).replaceAll(":2380", `:${peer}`);
  machine.write("/etc/quorate.yaml", config);
  return { name: "quorate1", dataDir: "/var/lib/quorate", client, peer, config };
}
