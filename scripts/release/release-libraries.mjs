/**
 * The packages of the libraries that binaries need. dpkg-shlibdeps is not used: it would demand the glibc in which the thread
 * functions have moved (2.34), although the binaries name older versions and run with them.
 */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";

const PACKAGES = ["libatomic1", "libc6", "libgcc-s1", "libstdc++6"];
const SECTION_OF_NEEDED_VERSIONS = 0x6ffffffe;

/** Returns a list for `Depends`, with the lowest version of each package that has all the versions of symbols that are needed. */
export function librariesOf(binaries, architecture) {
  const known = knownVersions(architecture);
  const lowest = new Map();
  for (const needed of binaries.flatMap(neededVersionsOf)) {
    const found = known.get(needed);
    if (found === undefined)
      throw new Error(`the program needs ${needed}, which none of ${PACKAGES.join(", ")} has here`);
    const { name, since } = found;
    if (since.localeCompare(lowest.get(name) ?? "", "en", { numeric: true }) > 0) lowest.set(name, since);
  }
  return PACKAGES.filter((name) => lowest.has(name)).map((name) => `${name} (>= ${lowest.get(name)})`);
}

/** Maps "libc.so.6 GLIBC_2.28" to its package, and to the first version of the package that has it. See deb-symbols(5). */
function knownVersions(architecture) {
  const known = new Map();
  for (const name of PACKAGES) {
    // The output is empty if the package is not installed.
    const words = ["--control-show", `${name}:${architecture}`, "symbols"];
    const { stdout } = spawnSync("dpkg-query", words, { encoding: "utf8", maxBuffer: 1 << 26 });
    let library;
    for (const line of stdout.split("\n")) {
      library = /^(\w\S*) /.exec(line)?.[1] ?? library;
      const [, version, since] = /^ (\S+)@\1 (\S+)/.exec(line) ?? [];
      if (version !== undefined) known.set(`${library} ${version}`, { name, since });
    }
  }
  return known;
}

/** Returns lines such as "libc.so.6 GLIBC_2.28" for a 64-bit, little-endian ELF file. See Elf64_Shdr and Elf64_Verneed in elf(5). */
function neededVersionsOf(path) {
  const file = readFileSync(path);
  const sections = Array.from({ length: file.readUInt16LE(0x3c) }, (_, i) => {
    const at = Number(file.readBigUInt64LE(0x28)) + i * file.readUInt16LE(0x3a);
    const start = Number(file.readBigUInt64LE(at + 24));
    return {
      type: file.readUInt32LE(at + 4),
      start,
      link: file.readUInt32LE(at + 40),
      count: file.readUInt32LE(at + 44),
    };
  });
  const section = sections.find(({ type }) => type === SECTION_OF_NEEDED_VERSIONS);
  if (section === undefined) throw new Error(`${path} does not say which libraries it needs`);
  const nameAt = (at) => {
    const start = sections[section.link].start + file.readUInt32LE(at);
    return file.toString("latin1", start, file.indexOf(0, start));
  };
  const needed = [];
  for (let i = 0, library = section.start; i < section.count; i++, library += file.readUInt32LE(library + 12)) {
    let version = library + file.readUInt32LE(library + 8);
    for (let left = file.readUInt16LE(library + 2); left > 0; left--, version += file.readUInt32LE(version + 12)) {
      needed.push(`${nameAt(library + 4)} ${nameAt(version + 8)}`);
    }
  }
  return needed;
}
