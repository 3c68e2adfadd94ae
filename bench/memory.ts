import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { quorate } from "../test/support/cluster.ts";
import { NO_CONTROL_GROUPS, parentGroup } from "../test/support/control-group.ts";
import { etcdBinary } from "../test/support/etcdctl.ts";
import { exitCodeOf, runProgram, UsageError, wholeNumber, withFolder } from "../test/support/harness.ts";
import { buildGoProgram } from "./go-program.ts";
import { machine } from "./machine.ts";
import { LOADS, type Load, runTrial } from "./memory/trial.ts";

const USAGE = `usage: node --import tsx bench/memory.ts [--seconds 60] [--mib 256,1024] [--loads NAME,...] [--etcd]

Runs three members, each in a control group with --mib of memory, under a greedy and a modest client. The load "all" has every
greedy client at once, and meanwhile a backup and a joining member. Exits with 1 if a member of Quorate is killed, if there is an
election, or if the backup or the new member fails. Needs Go and \`npm run build\`.

  --loads  of ${LOADS.join(", ")}
  --etcd   also runs etcd`;

function loadOf(name: string): Load {
  const load = LOADS.find((each) => each === name);
  if (load === undefined) throw new UsageError(`--loads: there is no load "${name}"`);
  return load;
}

await runProgram(USAGE, async (interrupted) => {
  const { values } = parseArgs({
    options: {
      seconds: { type: "string", default: "60" },
      mib: { type: "string", default: "256,1024" },
      loads: { type: "string", default: LOADS.join() },
      etcd: { type: "boolean", default: false },
    },
  });
  const seconds = wholeNumber("seconds", values.seconds);
  const sizes = values.mib.split(",").map((text) => wholeNumber("mib", text, 128));
  const loads = values.loads.split(",").map(loadOf);
  if (parentGroup() === undefined) throw new UsageError(NO_CONTROL_GROUPS);
  const programs = Object.entries({ quorate, ...(values.etcd && { etcd: etcdBinary }) });
  const rows = sizes.flatMap((mib) => loads.flatMap((load) => programs.map((program) => ({ mib, load, program }))));
  const { cpu, cores, node, etcd } = machine(tmpdir());
  console.log(
    `${cpu}, ${cores} cores, Node ${node}${values.etcd ? `, etcd ${etcd}` : ""}, ${seconds} s for each row\n`,
  );
  console.log(
    "| Limit, MiB | Load | Program | Peak without file cache, MiB | Killed | Elections | Greedy: served | failed | Modest: served | failed |",
  );
  console.log(`|${"---|".repeat(10)}`);
  const notes: string[] = [];
  let hasFailed = false;
  await withFolder(async (folder) => {
    const crowd = await buildGoProgram("crowd", folder);
    for (const {
      mib,
      load,
      program: [name, binary],
    } of rows) {
      if (interrupted.aborted) return;
      const { peakMib, kills, elections, greedy, modest, errors, faults } = await runTrial({
        binary,
        crowd,
        mib,
        load,
        seconds,
      });
      const cells = [
        mib,
        load,
        name,
        peakMib,
        kills,
        elections,
        greedy.served,
        greedy.failed,
        modest.served,
        modest.failed,
      ];
      console.log(`| ${cells.join(" | ")} |`);
      notes.push(...[...faults, ...errors].map((text) => `${name}, ${mib} MiB, ${load}: ${text}`));
      hasFailed ||= name === "quorate" && kills + elections + faults.length > 0;
    }
  });
  console.log(`\n${notes.join("\n")}`);
  return exitCodeOf(interrupted) ?? Number(hasFailed);
});
