/**
 * Loaded into a member with NODE_OPTIONS=--import. The member dies while it applies the entry that adds the role "fatal".
 * The variable DEATH says how.
 */
const { set } = Map.prototype;

Map.prototype.set = function fatalSet(key, value) {
  if (key !== "fatal" || typeof value !== "object") return set.call(this, key, value);
  if (process.env.DEATH === "kill") process.kill(process.pid, "SIGKILL");
  const kept = [];
  while (process.env.DEATH === "heap" && kept.length < 1_000) kept.push(new Array(1 << 17).fill(0));
  throw new RangeError("a planted bug");
};
