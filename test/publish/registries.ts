/** Registries on loopback. They know no other registry, and accept a push only after a login. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { join } from "node:path";
import { stringify } from "yaml";
import { hashPassword } from "../../src/server/member/auth/bcrypt.ts";
import { createAuthority } from "../support/certificates.ts";
import { freePort } from "../support/ports.ts";
import { until } from "../support/until.ts";
import { startFront } from "./front.ts";
import type { Rehearsal } from "./rehearsal.ts";

export const USERNAME = "owner";
export const PASSWORD = "password of the owner";

export interface Registry {
  /** The address with its port. */
  readonly host: string;
  stop(): Promise<void>;
}

async function serve(rehearsal: Rehearsal, port: number, program: string, ...words: string[]): Promise<Registry> {
  const child = spawn(program, words, { env: rehearsal.environment, stdio: ["ignore", "pipe", "pipe"] });
  await once(child, "spawn");
  const exited = once(child, "exit");
  const stop = async () => {
    child.kill("SIGKILL");
    await exited;
  };
  let log = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (text) => {
      log += text;
    });
  }
  try {
    await until(
      () => `${program} listens\n${log}`,
      () => accepts(port),
    );
  } catch (error) {
    await stop();
    throw error;
  }
  return { host: `127.0.0.1:${port}`, stop };
}

function accepts(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1");
    socket.on("error", () => resolve(false));
    socket.on("connect", () => {
      socket.destroy();
      resolve(true);
    });
  });
}

/** Starts Verdaccio. `publishers` has the users who may publish each package. The first login creates a user. */
export async function startNpmRegistry(rehearsal: Rehearsal, publishers: Record<string, string>): Promise<Registry> {
  const port = await freePort();
  const packages = Object.entries(publishers).map(([name, publish]) => [name, { access: "$all", publish }]);
  const settings = {
    listen: `127.0.0.1:${port}`,
    storage: "storage",
    auth: { htpasswd: { file: "users" } },
    uplinks: {},
    packages: Object.fromEntries(packages),
    max_body_size: "100mb",
    web: { enable: false },
  };
  return await serve(
    rehearsal,
    port,
    "verdaccio",
    "--config",
    rehearsal.write("verdaccio/config.yaml", stringify(settings)),
  );
}

export async function npmToken({ host }: Registry, name: string): Promise<string> {
  const response = await fetch(`http://${host}/-/user/org.couchdb.user:${name}`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ name, password: PASSWORD }),
  });
  if (!response.ok) throw new Error(`cannot create the user ${name}: ${await response.text()}`);
  return ((await response.json()) as { token: string }).token;
}

/** Starts a registry for images and charts. It has TLS, so the scripts need no option for a rehearsal. */
export async function startOciRegistry(rehearsal: Rehearsal): Promise<Registry> {
  const [port, serverPort] = [await freePort(), await freePort()];
  const users = rehearsal.write("registry/users", `${USERNAME}:${hashPassword(PASSWORD, 4)}\n`);
  const settings = {
    version: "0.1",
    storage: { filesystem: { rootdirectory: join(rehearsal.directory, "registry/storage") } },
    auth: { htpasswd: { realm: "rehearsal", path: users } },
    http: { addr: `127.0.0.1:${serverPort}`, relativeurls: true },
  };
  const file = rehearsal.write("registry/config.yaml", stringify(settings));
  const authority = createAuthority();
  // Helm and the client of Docker read this variable. The engine accepts any certificate on loopback.
  rehearsal.environment.SSL_CERT_FILE = rehearsal.write("registry/ca.crt", authority.cert);
  const closeFront = await startFront(port, serverPort, authority.issue("registry", "serverAuth"));
  const server = await serve(rehearsal, serverPort, "docker-registry", "serve", file);
  return {
    host: `127.0.0.1:${port}`,
    stop: () => {
      closeFront();
      return server.stop();
    },
  };
}
