/** The Debian package of a release. Its static files are in packaging/debian/. */

import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { lstatSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { root } from "../ensure.mjs";
import { GZIP_LEVEL, outputOf, put, putManual, putProgram, source } from "./release-files.mjs";
import { librariesOf } from "./release-libraries.mjs";
import { debianVersion } from "./release-version.mjs";

const ARCHITECTURES = { x64: "amd64", arm64: "arm64" };
/** Debian's tools require an address. DEBEMAIL and DEBFULLNAME are their variables for it. */
const MAINTAINER = `${process.env.DEBFULLNAME || "Quorate maintainers"} <${process.env.DEBEMAIL || "maintainers@quorate.invalid"}>`;

/** Only the packages of Debian and its relatives say which of their versions the program needs. */
export function canMakeDebianPackage() {
  const works = (command, ...args) => spawnSync(command, args).status === 0;
  return works("dpkg-deb", "--version") && works("dpkg-query", "--status", `libc6:${ARCHITECTURES[process.arch]}`);
}

/** `program` is the folder of the executable. Returns the path of the new file, which is in `work`. */
export async function writeDebianPackage({ program, version, work }) {
  const tree = join(work, "debian");
  const fields = { VERSION: debianVersion(version, root), ARCHITECTURE: ARCHITECTURES[process.arch], MAINTAINER };
  putFiles(program, tree, fields.VERSION);
  await putManual(join(tree, "usr/share/doc/quorate"));

  const files = readdirSync(tree, { recursive: true }).filter((file) => lstatSync(join(tree, file)).isFile());
  const sums = files.filter((file) => !file.startsWith("etc/")).map((file) => `${md5Of(join(tree, file))}  ${file}\n`);
  put(join(tree, "DEBIAN", "md5sums"), sums.join(""));
  put(join(tree, "DEBIAN", "conffiles"), source("packaging/debian/conffiles"));
  for (const name of ["postinst", "prerm", "postrm"]) {
    put(join(tree, "DEBIAN", name), source(`packaging/debian/${name}`), 0o755);
  }
  fields.SIZE = files.reduce((sum, file) => sum + Math.ceil(lstatSync(join(tree, file)).size / 1024), 0);
  const binaries = files.filter((file) => file.startsWith("usr/lib/quorate/")).map((file) => join(tree, file));
  fields.LIBRARIES = librariesOf(binaries, fields.ARCHITECTURE).join(", ");
  const control = source("packaging/debian/control").replaceAll(/@([A-Z]+)@/g, (_, name) => fields[name]);
  put(join(tree, "DEBIAN", "control"), control);

  const path = join(work, `quorate_${version}_${fields.ARCHITECTURE}.deb`);
  await outputOf("dpkg-deb", ["--root-owner-group", "-Zgzip", `-z${GZIP_LEVEL}`, "--build", tree, path], work);
  return [path];
}

/** The names etcd, etcdctl and etcdutl stay out of /usr/bin, where etcd's own packages have them. */
function putFiles(program, tree, version) {
  putProgram(program, join(tree, "usr/lib/quorate"));
  mkdirSync(join(tree, "usr/bin"));
  symlinkSync("../lib/quorate/quorate", join(tree, "usr/bin/quorate"));
  const unit = source("systemd/quorate.service").replace("=/usr/local/bin/quorate ", "=/usr/bin/quorate ");
  const date = new Date().toUTCString().replace("GMT", "+0000");
  const changelog = `quorate (${version}) unstable; urgency=medium\n\n  * Made by npm run release.\n\n -- ${MAINTAINER}  ${date}\n`;
  const licenses = readFileSync(join(program, "LICENSES.txt"), "utf8");
  for (const [path, content] of Object.entries({
    "etc/needrestart/conf.d/quorate.conf": source("packaging/debian/needrestart.conf"),
    // systemd reads /usr/lib, whether or not /lib is a link to it.
    "usr/lib/systemd/system/quorate.service": unit,
    // postinst copies it to /etc.
    "usr/share/quorate/quorate.yaml": source("packaging/quorate.yaml"),
    "usr/share/doc/quorate/copyright": `${source("packaging/debian/copyright")}${licenses}`,
    "usr/share/doc/quorate/quorate.cdx.json": readFileSync(join(program, "quorate.cdx.json")),
    "usr/share/doc/quorate/changelog.gz": gzipSync(changelog, { level: 9 }),
    "usr/share/lintian/overrides/quorate": source("packaging/debian/lintian-overrides"),
  })) {
    put(join(tree, path), content);
  }
}

function md5Of(path) {
  return createHash("md5").update(readFileSync(path)).digest("hex");
}
