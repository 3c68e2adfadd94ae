/** Loaded into a member with NODE_OPTIONS=--import. Each write of its log, which includes the sync, takes 50 ms longer. */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const { write } = fs;

fs.write = (fd, ...rest) => {
  if (fd > 2 && fs.fstatSync(fd).isFile()) setTimeout(write, 50, fd, ...rest);
  else write(fd, ...rest);
};
syncBuiltinESMExports();
