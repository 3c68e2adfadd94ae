/** For `node --require`. At the end, prints the heap limits of the process and of a new thread with small limits. */
const { getHeapStatistics } = require("node:v8");
const { isMainThread, parentPort, Worker } = require("node:worker_threads");

const limitMib = () => getHeapStatistics().heap_size_limit / 2 ** 20;

if (isMainThread) {
  process.once("beforeExit", () => {
    const resourceLimits = { maxYoungGenerationSizeMb: 3, maxOldGenerationSizeMb: 20 };
    new Worker(__filename, { resourceLimits }).once("message", (threadMib) => {
      process.stderr.write(JSON.stringify({ memberMib: limitMib(), threadMib }));
    });
  });
} else parentPort.postMessage(limitMib());
