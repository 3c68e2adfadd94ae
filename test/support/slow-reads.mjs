/** Loaded into a member with NODE_OPTIONS=--import. Each read of a segment on the main thread takes 3 ms, and is logged. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const { readSync } = fs;
const never = new Int32Array(new SharedArrayBuffer(4));

fs.readSync = (fd, ...rest) => {
  if (fs.readlinkSync(`/proc/self/fd/${fd}`).endsWith(".seg")) {
    fs.writeSync(2, '{"msg":"a blocking read"}\n');
    Atomics.wait(never, 0, 0, 3);
  }
  return readSync(fd, ...rest);
};
syncBuiltinESMExports();
