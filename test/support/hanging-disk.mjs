/**
 * Loaded into a member with NODE_OPTIONS=--import. Writes of the log wait while a file exists that has the name of the data
 * directory and the ending ".hangs".
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const FLAG = "--data-dir=";
const marker = `${process.argv.find((word) => word.startsWith(FLAG))?.slice(FLAG.length)}.hangs`;
const { write } = fs;

fs.write = function hanging(fd, ...rest) {
  if (fs.existsSync(marker) && fs.fstatSync(fd).isFile()) setTimeout(hanging, 20, fd, ...rest);
  else write(fd, ...rest);
};
syncBuiltinESMExports();
