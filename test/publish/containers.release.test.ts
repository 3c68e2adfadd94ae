/** The image and the chart. The tests run in order: each continues with the registry that the one before has left. */
import { execFileSync } from "node:child_process";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { BASE } from "../docker/compose-cluster.ts";
import { patient } from "../support/etcdctl.ts";
import { PASSWORD, type Registry, startOciRegistry, USERNAME } from "./registries.ts";
import { failure, Rehearsal, succeeded } from "./rehearsal.ts";
import { pushStandIn } from "./stand-in.ts";

const [OWN, OTHER] = process.arch === "arm64" ? (["arm64", "amd64"] as const) : (["amd64", "arm64"] as const);

const rehearsal = new Rehearsal();
const { version, commit } = rehearsal;
let registry: Registry;
let settings: Record<string, string>;
let image: string;

const docker = (...words: string[]) => rehearsal.output("docker", ...words);
const step = (script: string, changes = {}) => rehearsal.step(script, { ...settings, ...changes });

beforeAll(async () => {
  const engine = ["context", "inspect", "--format={{.Endpoints.docker.Host}}"];
  rehearsal.environment.DOCKER_HOST = execFileSync("docker", engine, { encoding: "utf8" }).trim();
  rehearsal.environment.BASE_IMAGE = BASE;
  registry = await startOciRegistry(rehearsal);
  settings = {
    PUBLISH_IMAGE: `${registry.host}/owner/quorate`,
    IMAGE_USERNAME: USERNAME,
    IMAGE_PASSWORD: PASSWORD,
    PUBLISH_CHART: `oci://${registry.host}/owner/charts`,
    CHART_USERNAME: USERNAME,
    CHART_PASSWORD: PASSWORD,
  };
  image = `${settings.PUBLISH_IMAGE}:${version}`;
  // The user's own login, which Helm also reads. The tests use it, but the scripts must not.
  const auth = Buffer.from(`${USERNAME}:${PASSWORD}`).toString("base64");
  rehearsal.write("home/.docker/config.json", JSON.stringify({ auths: { [registry.host]: { auth } } }));
});

afterAll(async () => {
  await registry?.stop();
  if (image !== undefined) await removeLocalImages();
  rehearsal.remove();
});

async function removeLocalImages(): Promise<void> {
  const names = await docker("image", "ls", "--format={{.Repository}}:{{.Tag}}", `${settings.PUBLISH_IMAGE}`);
  if (names !== "") await docker("image", "rm", ...names.split("\n"));
}

test.each([
  ["image.sh", "IMAGE_PASSWORD"],
  ["image-list.sh", "IMAGE_PASSWORD"],
  ["chart.sh", "CHART_PASSWORD"],
])("%s needs the right %s, although the user is logged in", async (script, name) => {
  expect(await step(script, { [name]: "" })).toMatchObject(failure(`${name} is not set`));
  expect(await step(script, { [name]: "wrong" })).toMatchObject(failure(`cannot log in to ${registry.host}`));
});

test("the list is published only when both architectures are", async () => {
  succeeded(await step("image.sh"));
  expect(await step("image-list.sh")).toMatchObject(failure(`the registry does not have ${image}-${OTHER}`));
  expect(await rehearsal.run("docker", ["manifest", "inspect", image])).toMatchObject(failure("no such manifest"));

  await pushStandIn(rehearsal, `${image}-${OTHER}`, OTHER);
  succeeded(await step("image-list.sh"));
  expect(JSON.parse(await docker("manifest", "inspect", image))).toMatchObject({
    manifests: [
      { platform: { os: "linux", architecture: "amd64" } },
      { platform: { os: "linux", architecture: "arm64" } },
    ],
  });
});

test("a member runs from the pulled image", async () => {
  await removeLocalImages();
  const open = "--env=ALLOW_NONE_AUTHENTICATION=yes";
  const container = await docker("run", "--detach", "--network=none", open, "--pull=always", image);
  onTestFinished(async () => {
    await docker("rm", "--force", "--volumes", container);
  });
  const quorate = (...words: string[]) => docker("exec", container, "quorate", ...words);
  expect(await quorate("put", "greeting", "hello", ...patient)).toBe("OK");
  expect(await quorate("get", "greeting", ...patient)).toBe("greeting\nhello");
  expect(await quorate("--version")).toContain(`Git SHA: ${commit.slice(0, 7)}\n`);
});

test("the pulled chart installs the published image, unless the user names another", async () => {
  succeeded(await step("chart.sh"));
  const template = [
    "template",
    "quorate",
    `${settings.PUBLISH_CHART}/quorate`,
    `--version=${version}`,
    "--set=insecure=true",
  ];
  expect(await rehearsal.output("helm", ...template)).toContain(`image: "${image}"`);
  const mirrored = await rehearsal.output("helm", ...template, "--set=image.repository=mirror.example/quorate");
  expect(mirrored).toContain(`image: "mirror.example/quorate:${version}"`);
});

test.each([
  ["image.sh", `${version}-${OWN}`],
  ["image-list.sh", version],
  ["chart.sh", version],
])("%s can run again, but not for another commit", async (script, tag) => {
  expect(succeeded(await step(script)).stderr).toContain(`/quorate:${tag} is already published`);
  onTestFinished(() => rehearsal.reset());
  rehearsal.retag();
  expect(await step(script)).toMatchObject(failure(`/quorate:${tag} from the commit "${commit}"`));
});
