/**
 * Loaded into a member with NODE_OPTIONS=--import. Writes and syncs of files take longer than the gap between two surveys
 * while a file exists that has the name of the data directory and the ending ".slow".
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";

const DELAY_MS = 1_200;
const FLAG = "--data-dir=";
const marker = `${process.argv.find((word) => word.startsWith(FLAG))?.slice(FLAG.length)}.slow`;
const { write } = fs;

fs.write = (fd, ...rest) => {
  if (fs.existsSync(marker) && fs.fstatSync(fd).isFile()) setTimeout(write, DELAY_MS, fd, ...rest);
  else write(fd, ...rest);
};
syncBuiltinESMExports();

const handle = await fs.promises.open(process.execPath);
const prototype = Object.getPrototypeOf(handle);
await handle.close();
const { datasync } = prototype;
prototype.datasync = async function () {
  if (fs.existsSync(marker)) await sleep(DELAY_MS);
  return await datasync.call(this);
};
