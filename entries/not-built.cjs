const { existsSync } = require("node:fs");
const { join } = require("node:path");

const USE_PACKED_FILE =
  "Run `npm pack` in a clone of Quorate, and install the file that it writes. That file needs no scripts.";

/** Returns the error to throw for a module that could not be loaded. */
module.exports = function explained(error) {
  // Inside a user's bundle, a module has no file name, and there is no build to look for.
  if (error.code !== "MODULE_NOT_FOUND" || !module.filename) return error;
  const root = join(__dirname, "..");
  const isBuilt = existsSync(join(root, "dist", "library"));
  if (existsSync(join(root, "src"))) {
    return isBuilt ? error : new Error(`quorate is not built yet. Run \`npm ci && npm run build\` in ${root}`);
  }
  if (!isBuilt) {
    const reason = "it was installed from git or packed without its scripts (--ignore-scripts, Yarn 1)";
    return new Error(`quorate is not built, because ${reason}.\n${USE_PACKED_FILE}`);
  }
  if (!error.message.includes("'classic-level'")) return error;
  return new Error(`quorate lacks classic-level, which pnpm leaves out when it installs from git.\n${USE_PACKED_FILE}`);
};
