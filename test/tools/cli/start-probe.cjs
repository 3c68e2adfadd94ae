/** For `node --require`. At the end, prints whether V8 has accepted each code cache, and the modules that Node has loaded. */
const { writeSync } = require("node:fs");
const vm = require("node:vm");

const scripts = [];
vm.Script = class extends vm.Script {
  constructor(source, options) {
    super(source, options);
    scripts.push({ script: this, given: options?.cachedData?.length });
  }
};

process.on("exit", () => {
  const modules = process.moduleLoadList.flatMap((line) => /^NativeModule (.+)/.exec(line)?.[1] ?? []);
  const caches = scripts
    .filter(({ given }) => given !== undefined)
    .map(({ script, given }) => ({
      isRejected: script.cachedDataRejected,
      // What V8 has compiled in addition.
      missingBytes: script.createCachedData().length - given,
    }));
  writeSync(2, JSON.stringify({ caches, modules }));
});
