/** An image of another architecture, which this machine cannot build. It has the right platform and commit, but no program. */
import { createHash } from "node:crypto";
import { dirname, join } from "node:path";
import type { Rehearsal } from "./rehearsal.ts";

/** Two blocks of zeros end a tar file. */
const EMPTY_LAYER = new Uint8Array(1024);

export async function pushStandIn(rehearsal: Rehearsal, image: string, architecture: string): Promise<void> {
  const config = {
    architecture,
    os: "linux",
    config: { Labels: { "org.opencontainers.image.revision": rehearsal.commit } },
    rootfs: { type: "layers", diff_ids: [`sha256:${createHash("sha256").update(EMPTY_LAYER).digest("hex")}`] },
  };
  const manifest = [{ Config: "config.json", RepoTags: [image], Layers: ["layer.tar"] }];
  rehearsal.write("stand-in/layer.tar", EMPTY_LAYER);
  rehearsal.write("stand-in/config.json", JSON.stringify(config));
  const folder = dirname(rehearsal.write("stand-in/manifest.json", JSON.stringify(manifest)));
  const file = join(rehearsal.directory, "stand-in.tar");
  await rehearsal.output("tar", "-cf", file, "-C", folder, "manifest.json", "config.json", "layer.tar");
  await rehearsal.output("docker", "load", "--input", file);
  await rehearsal.output("docker", "push", image);
}
