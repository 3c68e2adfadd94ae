/** Debian machines that boot systemd in containers, on a network that leads nowhere else. All of it ends with the test. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { type CommandResult, run } from "../support/etcdctl.ts";
import { until } from "../support/until.ts";
import { Machine, release } from "./machine.ts";

const BUCKET_ADDRESS = "10.0.0.100";
const BUCKET_HOST = "s3.example.com";

/** What a provider's image has: a user `admin` with ssh and sudo, and the CA of the bucket. */
const PREPARE = `
  export DEBIAN_FRONTEND=noninteractive
  apt-get -qq -o Acquire::Retries=3 update
  apt-get -qq -o Acquire::Retries=3 install --no-install-recommends systemd systemd-container openssh-server sudo curl ca-certificates
  rm -rf /var/cache/apt/* /var/lib/apt/lists/* /etc/machine-id /var/lib/dbus/machine-id /etc/hostname /usr/sbin/policy-rc.d
  touch /etc/machine-id
  systemctl enable systemd-networkd
  systemctl mask timers.target console-getty.service
  useradd --create-home --shell /bin/bash admin
  echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin
  runuser -l admin -c 'ssh-keygen -q -t ed25519 -N "" -f ~/.ssh/id_ed25519 && cp .ssh/id_ed25519.pub .ssh/authorized_keys'
  echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/etc/ssh/ssh_known_hosts
  echo 'KexAlgorithms curve25519-sha256' >/etc/ssh/ssh_config.d/quick.conf
  mkdir /srv/certs /srv/share
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=bucket \\
    -addext subjectAltName=DNS:${BUCKET_HOST} -keyout /srv/certs/private.key -out /srv/certs/public.crt
  cat /srv/certs/public.crt >>/etc/ssl/certs/ca-certificates.crt`;

export class Site {
  readonly #image = new Machine();
  readonly #network = `quorate-site-${process.pid}`;
  /** The argument of nsenter for the network. */
  readonly #inNetwork = `--net=/run/netns/${this.#network}`;
  readonly #addresses: Readonly<Record<string, string>>;

  private constructor(addresses: Readonly<Record<string, string>>) {
    this.#addresses = addresses;
    onTestFinished(() => this.#image.remove());
    execFileSync("ip", ["netns", "add", this.#network]);
    onTestFinished(() => void execFileSync("ip", ["netns", "delete", this.#network]));
    const input = `link set lo up\nlink add switch up type bridge\naddress add ${BUCKET_ADDRESS}/24 dev switch\n`;
    execFileSync("ip", ["-netns", this.#network, "-batch", "-"], { input });
  }

  /** `addresses` has an address in 10.0.0.0/24 for each host name. */
  static async create(addresses: Readonly<Record<string, string>>): Promise<Site> {
    const site = new Site(addresses);
    const image = site.#image;
    // The installation uses the network of this machine, so it must start no service.
    image.write("/usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n", 0o755);
    image.write("/etc/hosts", readFileSync("/etc/hosts", "utf8"));
    await image.run(PREPARE, "root", 400_000);
    const hosts = Object.entries({ localhost: "127.0.0.1", [BUCKET_HOST]: BUCKET_ADDRESS, ...addresses });
    image.write("/etc/hosts", hosts.map(([name, address]) => `${address} ${name}\n`).join(""));
    return site;
  }

  /** Starts MinIO at https://s3.example.com. */
  async serveBucket(bucket: string, keyId: string, secret: string): Promise<void> {
    const folder = this.#image.path("/srv");
    mkdirSync(join(folder, "data", bucket), { recursive: true });
    const env = { MINIO_ROOT_USER: keyId, MINIO_ROOT_PASSWORD: secret, MINIO_BROWSER: "off", MINIO_UPDATE: "off" };
    const words = ["server", "--quiet", `--address=${BUCKET_ADDRESS}:443`, "--certs-dir=certs", join(folder, "data")];
    const server = spawn("nsenter", [this.#inNetwork, "minio", ...words], {
      cwd: folder,
      env: { PATH: process.env.PATH, ...env },
      stdio: ["ignore", "ignore", "inherit"],
    });
    await once(server, "spawn");
    const exited = once(server, "exit");
    onTestFinished(async () => {
      server.kill("SIGKILL");
      await exited;
    });
  }

  /** Boots a new machine. Its user has the folder `release`. All machines share /srv/share, by the ids of users as with NFS. */
  async add(name: string): Promise<Host> {
    const disk = new Machine(this.#image.directory);
    onTestFinished(() => disk.remove());
    const network = `[Match]\nName=host0\n[Network]\nAddress=${this.#addresses[name]}/24\nLinkLocalAddressing=no\n`;
    disk.write("/etc/systemd/network/10-site.network", network);
    // The image is of the same Debian as this machine, so its systemd-nspawn runs here.
    const libraries = readdirSync(this.#image.path("/usr/lib"))
      .filter((folder) => folder.includes("-linux-"))
      .map((folder) => this.#image.path(`/usr/lib/${folder}`));
    const host = new Host([
      ...["nsenter", this.#inNetwork, "unshare", "--mount", "sh", "-ec", 'mount -t tmpfs tmpfs /run; exec "$@"', "sh"],
      ...["env", `LD_LIBRARY_PATH=${libraries.map((folder) => `${folder}:${folder}/systemd`).join(":")}`],
      ...[this.#image.path("/usr/bin/systemd-nspawn"), `--directory=${disk.directory}`, `--machine=${name}`],
      ...["--register=no", "--keep-unit", "--link-journal=no", "--network-bridge=switch"],
      ...[`--bind-ro=${release}:/home/admin/release`, `--bind=${this.#image.path("/srv/share")}:/srv/share`, "--boot"],
    ]);
    await host.boot();
    return host;
  }
}

export class Host {
  readonly #command: readonly string[];
  #container: ChildProcess | undefined;

  constructor(command: readonly string[]) {
    this.#command = command;
  }

  async boot(): Promise<void> {
    const enter = newControlGroups().map((group) => `echo $$ >'${group}/cgroup.procs'`);
    const container = spawn("sh", ["-ec", `${enter.join(";")}; exec "$@"`, "sh", ...this.#command]);
    this.#container = container;
    onTestFinished(() => this.kill());
    let output = "";
    for (const stream of [container.stdout, container.stderr]) {
      stream.on("data", (text) => {
        output += text;
      });
    }
    await until("the machine accepts ssh", () => {
      if (container.exitCode !== null) throw new Error(`systemd-nspawn has ended:\n${output}`);
      return /Started .*ssh\.service/.test(output);
    });
  }

  /** Ends all processes of the machine at once. */
  async kill(): Promise<void> {
    const container = this.#container;
    if (container === undefined || container.exitCode !== null || container.signalCode !== null) return;
    const exited = once(container, "exit");
    process.kill(this.#systemd(), "SIGKILL");
    await exited;
  }

  #systemd(): number {
    return Number.parseInt(execFileSync("pgrep", ["--parent", `${this.#container?.pid}`], { encoding: "utf8" }), 10);
  }

  /** Runs a shell script as `admin`, without input. */
  try(script: string): Promise<CommandResult> {
    const login = ["/usr/sbin/runuser", "--login", "admin", "-c", `set -eu -o pipefail; exec </dev/null\n${script}`];
    return run("nsenter", [`--target=${this.#systemd()}`, "--all", ...login], { timeoutMs: 180_000 });
  }

  /** Returns the output of a script that must succeed. */
  async run(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.try(script);
    expect(code, `${script}\n${stdout}${stderr}`).toBe(0);
    return stdout;
  }
}

/** Each systemd needs its own group, in each hierarchy in which it tracks processes. The groups are below those of this process. */
function newControlGroups(): string[] {
  const own = readFileSync("/proc/self/cgroup", "utf8");
  const [first, second] = [/:name=systemd:(.*)/.exec(own)?.[1], /^0::(.*)/m.exec(own)?.[1]];
  const name = `quorate-${randomUUID()}`;
  const groups = [`/systemd${first}`, `/unified${second}`, `/${second}`]
    .map((path) => join("/sys/fs/cgroup", path))
    .filter((parent) => existsSync(join(parent, "cgroup.procs")))
    .map((parent) => join(parent, name));
  for (const group of groups) mkdirSync(group);
  if (groups.length === 0) throw new Error("systemd needs control groups in /sys/fs/cgroup");
  onTestFinished(() => void execFileSync("find", [...groups, "-type", "d", "-delete"]));
  return groups;
}
