import {
  type ContainerRuntimeClient,
  DockerComposeEnvironment,
  getContainerRuntimeClient,
  type StartedDockerComposeEnvironment,
  Wait,
} from "testcontainers";
import { runRecorded } from "../manual/blocks.ts";
import { ApiClient } from "../support/client.ts";
import { root } from "../support/cluster.ts";
import { run } from "../support/etcdctl.ts";
import { freePorts } from "../support/ports.ts";
import { until as poll } from "../support/until.ts";

const NAMES = ["quorate1", "quorate2", "quorate3"] as const;
const PROJECT_LABEL = "com.docker.compose.project";
const SERVICE_LABEL = "com.docker.compose.service";
/** The interval of the clients' PINGs. A connection to a container that is gone must not look like an idle stream. */
const KEEPALIVE_MS = 3_000;
const DEADLINE_MS = 120_000;
export const BUILD_MS = 600_000;
/** Set by `node scripts/test/test-docker.mjs`. */
export const BASE = process.env.BASE_IMAGE ?? "node:24-slim";

type Container = ReturnType<ContainerRuntimeClient["container"]["getById"]>;

/** One member of the compose cluster: a service whose container can be replaced. */
export class ContainerMember {
  readonly name: string;
  readonly clientPort: number;
  readonly client: ApiClient;
  readonly #cluster: ComposeCluster;

  constructor(cluster: ComposeCluster, name: string, clientPort: number) {
    this.#cluster = cluster;
    this.name = name;
    this.clientPort = clientPort;
    this.client = new ApiClient(this.endpoint, KEEPALIVE_MS);
  }

  get endpoint(): string {
    return `127.0.0.1:${this.clientPort}`;
  }

  /** The current container. It changes when the service is recreated. */
  async container(): Promise<Container> {
    const { container } = this.#cluster.runtime;
    const [found] = await container.dockerode.listContainers({
      all: true,
      filters: { label: [`${PROJECT_LABEL}=${this.#cluster.project}`, `${SERVICE_LABEL}=${this.name}`] },
    });
    if (found === undefined) throw new Error(`${this.name} has no container`);
    return container.getById(found.Id);
  }

  async kill(): Promise<void> {
    await (await this.container()).kill({ signal: "SIGKILL" });
  }

  async start(): Promise<void> {
    await (await this.container()).start();
  }

  /** Sends SIGTERM, and SIGKILL after the grace period, and starts the member again. */
  async restart(): Promise<void> {
    await (await this.container()).restart({ t: 30 });
  }

  /** With cgroups of version 1, the engine gives up if a busy process does not freeze at once, and resumes it. */
  async pause(): Promise<void> {
    const container = await this.container();
    await until(`${this.name} is paused`, async () => {
      try {
        await container.pause();
        return true;
      } catch (error) {
        if (String(error).includes("unable to freeze")) return false;
        throw error;
      }
    });
  }

  async unpause(): Promise<void> {
    await (await this.container()).unpause();
  }

  async disconnect(): Promise<void> {
    const { id } = await this.container();
    await (await this.#cluster.network()).disconnect({ Container: id });
  }

  async connect(): Promise<void> {
    const { id } = await this.container();
    const EndpointConfig = { Aliases: [this.name] };
    await (await this.#cluster.network()).connect({ Container: id, EndpointConfig });
  }

  /** Creates a new container with the old volume. Its address may change. */
  async recreate(): Promise<void> {
    await this.#cluster.compose("up", "--detach", "--no-deps", "--force-recreate", this.name);
  }

  async restartCount(): Promise<number> {
    return (await (await this.container()).inspect()).RestartCount;
  }

  async log(): Promise<string> {
    const { id } = await this.container();
    const { stdout, stderr } = await run("docker", ["logs", id]);
    return stdout + stderr;
  }

  async health(): Promise<string> {
    return (await (await this.container()).inspect()).State.Health?.Status ?? "none";
  }

  /** Sends SIGTERM to the member from inside its container, so that the engine does not expect its end. */
  async terminateInside(): Promise<void> {
    const { id } = await this.container();
    await run("docker", ["exec", id, "sh", "-c", "kill -s TERM 1"]);
  }

  /**
   * Resolves when the member serves requests and has applied everything that the others had committed at the time of
   * the call.
   */
  async caughtUp(others: readonly ContainerMember[]): Promise<void> {
    const statuses = await Promise.allSettled(others.map((other) => other.client.status(2_000)));
    const goal = Math.max(0, ...statuses.map((seen) => (seen.status === "fulfilled" ? seen.value.raftIndex : 0)));
    await until(`${this.name} has caught up to ${goal}`, async () => {
      try {
        const { raftAppliedIndex, leader } = await this.client.status(2_000);
        return leader !== 0n && raftAppliedIndex >= goal;
      } catch {
        return false;
      }
    });
  }
}

/** The cluster of docker-compose.yml as a separate project, with its own image name, volumes and free ports. */
export class ComposeCluster {
  readonly project: string;
  readonly members: readonly ContainerMember[];
  readonly runtime: ContainerRuntimeClient;
  readonly #environment: Record<string, string>;
  #started: StartedDockerComposeEnvironment | undefined;

  constructor(project: string, ports: readonly number[], runtime: ContainerRuntimeClient) {
    this.project = project;
    this.runtime = runtime;
    this.members = NAMES.map((name, place) => new ContainerMember(this, name, ports[place] as number));
    this.#environment = {
      QUORATE_IMAGE: this.image,
      BASE_IMAGE: BASE,
      ...Object.fromEntries(
        this.members.map(({ name, clientPort }) => [`${name.toUpperCase()}_PORT`, `${clientPort}`]),
      ),
    };
  }

  get image(): string {
    return `${this.project}-image`;
  }

  get endpoints(): string[] {
    return this.members.map(({ endpoint }) => endpoint);
  }

  /** Builds the image only. `up` uses the same cache. */
  async build(): Promise<void> {
    await this.#compose(["build"], BUILD_MS);
  }

  /** Builds the image and starts all members. Resolves when all health checks succeed. */
  async up(): Promise<void> {
    this.#started = await new DockerComposeEnvironment(root, "docker-compose.yml")
      .withProjectName(this.project)
      .withEnvironment(this.#environment)
      .withBuild()
      .withAutoCleanup(false)
      .withDefaultWaitStrategy(Wait.forHealthCheck())
      .withStartupTimeout(DEADLINE_MS)
      .up();
  }

  /** Removes containers, network, volumes and image. */
  async destroy(): Promise<void> {
    for (const { client } of this.members) client.close();
    try {
      await this.#started?.down({ removeVolumes: true, timeout: 60_000 });
    } finally {
      await run("docker", ["image", "rm", "--force", this.image]);
    }
  }

  /** Runs docker compose with the settings of this project. Rejects if it fails. */
  compose(...args: string[]): Promise<string> {
    return this.#compose(args, DEADLINE_MS);
  }

  async #compose(args: readonly string[], timeoutMs: number): Promise<string> {
    const result = await run("docker", ["compose", "--project-directory", root, ...args], {
      timeoutMs,
      env: this.environment,
    });
    if (result.code !== 0) throw new Error(`docker compose ${args.join(" ")}: ${result.stdout}${result.stderr}`);
    return result.stdout;
  }

  /** Runs a block of the manual with the settings of this project. A final `up` does not stay in the foreground. */
  type(block: string): Promise<void> {
    return runRecorded(block, async (text) => {
      const script = text.replace(/ up$/, " up --detach");
      const { code, stdout, stderr } = await run("bash", ["-eu", "-o", "pipefail", "-c", script], {
        timeoutMs: BUILD_MS,
        env: { ...this.environment, ETCDCTL_ENDPOINTS: this.endpoints.join() },
        cwd: root,
      });
      if (code !== 0) throw new Error(`${script}\n${stdout}${stderr}`);
    });
  }

  get environment(): Record<string, string> {
    return { ...this.#environment, COMPOSE_PROJECT_NAME: this.project };
  }

  async network() {
    const { dockerode } = this.runtime.container;
    const [found] = await dockerode.listNetworks({ filters: { label: [`${PROJECT_LABEL}=${this.project}`] } });
    if (found === undefined) throw new Error("the cluster has no network");
    return dockerode.getNetwork(found.Id);
  }

  /** Returns the member that all members report as leader. They must be running. */
  async leader(): Promise<ContainerMember> {
    let leader: ContainerMember | undefined;
    await until("the members agree on a leader", async () => {
      const statuses = await Promise.allSettled(this.members.map(({ client }) => client.status(2_000)));
      const seen = statuses.flatMap((status) => (status.status === "fulfilled" ? [status.value] : []));
      const place = statuses.findIndex(
        (status) => status.status === "fulfilled" && status.value.leader === status.value.header?.memberId,
      );
      leader = this.members[place];
      return (
        seen.length === this.members.length && new Set(seen.map((status) => status.leader)).size === 1 && place >= 0
      );
    });
    return leader as ContainerMember;
  }
}

export async function createComposeCluster(): Promise<ComposeCluster> {
  const runtime = await getContainerRuntimeClient();
  await removeOrphans(runtime);
  return new ComposeCluster(`quorate-test-${process.pid}-${Date.now()}`, await freePorts(3), runtime);
}

/** Removes the containers of a test run that was killed. The engine would restart them at each of its starts. */
async function removeOrphans({ container: { dockerode } }: ContainerRuntimeClient): Promise<void> {
  const containers = await dockerode.listContainers({ all: true, filters: { label: [PROJECT_LABEL] } });
  for (const project of new Set(containers.map(({ Labels }) => Labels[PROJECT_LABEL] ?? ""))) {
    const pid = Number(/^quorate-test-(\d+)-/.exec(project)?.[1]);
    if (pid > 0 && !isAlive(pid)) await run("docker", ["compose", "-p", project, "down", "--volumes", "-t", "0"]);
  }
}

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

export const until = (what: string, check: () => Promise<boolean>): Promise<void> => poll(what, check, DEADLINE_MS);
