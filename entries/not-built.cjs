const { existsSync } = require("node:fs");
const { join } = require("node:path");

/** Returns the error to throw for a module that could not be loaded. */
module.exports = function explained(error) {
  const root = join(__dirname, "..");
  if (error.code !== "MODULE_NOT_FOUND" || existsSync(join(root, "dist", "library"))) return error;
  return new Error(
    existsSync(join(root, "src"))
      ? `quorate is not built yet. Run \`npm ci && npm run build\` in ${root}`
      : "quorate is not built, because it was installed from git or packed without its scripts (--ignore-scripts, Yarn 1).\n" +
          "Run `npm pack` in a clone of Quorate, and install the file that it writes. That file needs no scripts.",
  );
};
