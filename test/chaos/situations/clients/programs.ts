/** Installs the clients, and builds their drivers in .tools/. */
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { rootCertificates } from "node:tls";
import { promisify } from "node:util";
import { build } from "esbuild";
import { buildGoProgram } from "../../../../bench/go-program.ts";
import { unpack } from "../../../../scripts/install/tools.ts";
import { type ClientKind, KINDS } from "./client.ts";
import type { Order } from "./protocol.ts";

const JETCD_VERSION = "0.8.7";
/** The generated code of etcd3 does not load with protobuf 4 or later. */
const ETCD3_PACKAGES = ["etcd3", "0.12.0", "--no-binary=etcd3", "protobuf==3.20.3", "grpcio==1.86.1"];
const ETCD3GW_PACKAGES = ["etcd3gw", "2.8.0", "requests==2.34.2"];
/** The first options save CPU time at the start. The others keep the messages of the JVM out of the driver's reports. */
const JVM_OPTIONS = [
  "-XX:TieredStopAtLevel=1",
  "-XX:+UseSerialGC",
  "-Xmx128m",
  "-XX:-UsePerfData",
  "-XX:+DisplayVMOutputToStderr",
  "-Xlog:disable",
  "-Xlog:all=error:stderr",
];
const REHEARSAL_MS = 120_000;

const ROOT = join(import.meta.dirname, "../../../..");
const BUILDS = join(ROOT, ".tools/client-drivers");
const run = promisify(execFile);

export interface ClientProgram {
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

export type ClientPrograms = Partial<Record<ClientKind, ClientProgram>>;

/** Returns the directory that `fill` has filled for these inputs. Other processes see it only when it is complete. */
async function built(name: string, inputs: readonly string[], fill: (directory: string) => unknown): Promise<string> {
  const digest = createHash("sha256").update(JSON.stringify(inputs)).digest("hex").slice(0, 16);
  const directory = join(BUILDS, `${name}-${digest}`);
  if (existsSync(directory)) return directory;
  mkdirSync(BUILDS, { recursive: true });
  const draft = mkdtempSync(`${directory}.`);
  try {
    await fill(draft);
    if (!existsSync(directory)) renameSync(draft, directory);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return directory;
}

const filesIn = (folder: string): string[] => readdirSync(folder).map((name) => join(folder, name));
const textOf = (file: string): string => readFileSync(file, "utf8");

async function go(): Promise<ClientProgram> {
  const sources = [join(ROOT, "bench/go/go.mod"), ...filesIn(join(ROOT, "bench/go/driven"))];
  const directory = await built("go", sources.map(textOf), (draft) => buildGoProgram("driven", draft));
  return { command: [join(directory, "driven")], env: { GOMAXPROCS: "1" } };
}

async function library(): Promise<ClientProgram> {
  const entryPoints = [join(import.meta.dirname, "library-driver.ts")];
  const { outputFiles } = await build({
    entryPoints,
    bundle: true,
    platform: "node",
    target: "node20",
    write: false,
    logLevel: "error",
  });
  const bundle = outputFiles.map(({ text }) => text).join("");
  const directory = await built("library", [bundle], (draft) => writeFileSync(join(draft, "driver.cjs"), bundle));
  return { command: [process.execPath, join(directory, "driver.cjs")], env: {} };
}

/** Lets a driver try to connect to a port that never answers, so that it loads most of its classes. */
async function rehearse(command: readonly string[], directory: string): Promise<void> {
  const authorityFile = join(directory, "authority.pem");
  writeFileSync(authorityFile, rootCertificates[0] as string);
  const server = createServer().listen(0, "127.0.0.1");
  try {
    await once(server, "listening");
    const endpoints = [`https://127.0.0.1:${(server.address() as AddressInfo).port}`];
    const times = { ttlSeconds: 60, timeoutMs: 60_000 };
    const settings = { endpoints, home: 0, homeId: "", authorityFile, key: "busy", quietKey: "quiet", ...times };
    const order: Order = { kind: "open", id: 1, settings };
    const running = run(command[0] as string, command.slice(1), { timeout: REHEARSAL_MS });
    running.child.stdin?.write(`${JSON.stringify(order)}\n`);
    server.on("connection", (socket) => socket.once("data", () => running.child.stdin?.end()).resume());
    await running;
  } finally {
    server.close();
  }
}

async function jetcd(): Promise<ClientProgram> {
  const jars = filesIn(unpack("jetcd", JETCD_VERSION)).join(":");
  const sources = filesIn(join(import.meta.dirname, "java"));
  const { stderr: javaVersion } = await run("java", ["-version"]);
  const classes = await built("jetcd", [javaVersion, jars, ...sources.map(textOf)], async (draft) => {
    await run("javac", ["-cp", jars, "-d", join(draft, "classes"), ...sources]);
    await run("jar", ["--create", "--file", join(draft, "driver.jar"), "-C", join(draft, "classes"), "."]);
  });
  const classPath = `${join(classes, "driver.jar")}:${jars}`;
  const java = (option: string) => ["java", ...JVM_OPTIONS, option, "-cp", classPath, "Driver"];
  // An archive of the loaded classes saves CPU time at each start.
  const archive = await built("jetcd-archive", [classes], (draft) =>
    rehearse(java(`-XX:ArchiveClassesAtExit=${join(draft, "classes.jsa")}`), draft),
  );
  return { command: java(`-XX:SharedArchiveFile=${join(archive, "classes.jsa")}`), env: {} };
}

function python(interpreter: string, script: string, env: ClientProgram["env"] = {}): ClientProgram {
  const command = [interpreter, join(import.meta.dirname, "python", script)];
  return { command, env: { PYTHONPYCACHEPREFIX: join(BUILDS, "bytecode"), ...env } };
}

function patroni(): ClientProgram {
  const usr = join(unpack("patroni"), "usr");
  const libraries = filesIn(join(usr, "lib")).filter((folder) => folder.endsWith("-linux-gnu"));
  const env = { LD_LIBRARY_PATH: libraries.join(":"), PYTHONPATH: join(usr, "lib/python3/dist-packages") };
  return python(join(usr, "bin/python3.11"), "patroni_driver.py", env);
}

const PREPARATIONS: Record<ClientKind, () => ClientProgram | Promise<ClientProgram>> = {
  Go: go,
  library,
  jetcd,
  etcd3: () => python(join(unpack("wheel", ...ETCD3_PACKAGES), "python3"), "etcd3_driver.py"),
  etcd3gw: () => python(join(unpack("wheel", ...ETCD3GW_PACKAGES), "python3"), "etcd3gw_driver.py"),
  Patroni: patroni,
};

/** The first call needs the package registries, so make it outside any network namespace. The result is plain JSON. */
export async function prepareClients(
  kinds: Iterable<ClientKind> = Object.keys(KINDS) as ClientKind[],
): Promise<ClientPrograms> {
  const programs: ClientPrograms = {};
  for (const kind of new Set(kinds)) programs[kind] = await PREPARATIONS[kind]();
  return programs;
}
