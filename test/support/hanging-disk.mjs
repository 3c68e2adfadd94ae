/**
 * Loaded into a member with NODE_OPTIONS=--import. Writes of the log wait while a file exists that has the name of the data
 * directory and the ending ".hangs". If the file has a text, only writes to paths with that text wait, which needs Linux.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const FLAG = "--data-dir=";
const marker = `${process.argv.find((word) => word.startsWith(FLAG))?.slice(FLAG.length)}.hangs`;
const { write } = fs;

function hangs(fd) {
  if (!fs.existsSync(marker) || !fs.fstatSync(fd).isFile()) return false;
  try {
    const text = fs.readFileSync(marker, "utf8");
    return text === "" || fs.readlinkSync(`/proc/self/fd/${fd}`).includes(text);
  } catch (error) {
    if (error.code === "ENOENT") return false;
    throw error;
  }
}

fs.write = function hanging(fd, ...rest) {
  if (hangs(fd)) setTimeout(hanging, 20, fd, ...rest);
  else write(fd, ...rest);
};
syncBuiltinESMExports();
