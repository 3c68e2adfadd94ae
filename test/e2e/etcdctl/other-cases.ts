import { AlarmRequestAlarmAction, AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { Case, Subcommands } from "./command.ts";
import { anyOrder, chain, chosenIds, initialCluster, ownFigures, secondsLeft, times } from "./masks.ts";
import type { Side } from "./side.ts";

const granted = (side: Side): Promise<bigint> => side.lease();

export const lease: Subcommands = {
  "lease grant": [{ words: "lease grant 600", mask: chosenIds }, "lease grant 9999999999"],
  "lease timetolive": [
    { words: "lease timetolive $lease", before: granted, mask: secondsLeft },
    {
      words: "lease timetolive $lease --keys",
      before: (side) => side.client.put("held", "x", { lease: BigInt(`0x${side.words.get("lease")}`) }),
      mask: secondsLeft,
    },
    "lease timetolive 123456",
  ],
  "lease keep-alive": [
    { words: "lease keep-alive $lease --once", before: granted },
    { words: "lease keep-alive $lease", until: /TTL/, formats: ["simple", "json", "fields"] },
    "lease keep-alive 123456 --once",
  ],
  "lease list": [{ words: "lease list", mask: chosenIds }],
  "lease revoke": [{ words: "lease revoke $lease", before: granted }, "lease revoke 123456"],
};

export const recipes: Subcommands = {
  lock: [
    "lock mutex echo held",
    { words: "lock mutex --ttl=20", until: /mutex\/|bXV0ZXgv/, mask: chosenIds },
    "lock mutex false",
  ],
  elect: [
    { words: "elect --listen others", before: (side) => side.put("others/1=bob"), until: /bob|Ym9i/ },
    // With a table, etcdctl would fail as the leader, and its key would stay for a while.
    { words: "elect president-$format ann", until: /ann|YW5u/, mask: chosenIds },
  ],
};

const members = chain<Side>((text, side) => side.hidePlace(text), chosenIds, initialCluster, anyOrder);
const addVoter = (side: Side): Promise<void> => side.add(false);
const add = (side: Side): Promise<void> => side.add();
const forgetAdded = (side: Side): Promise<void> => side.forgetAdded();

export const member: Subcommands = {
  "member list": ["member list", "member list --hex"],
  "member add": [
    { words: "member add m4 --peer-urls=$new", before: forgetAdded, mask: members },
    { words: "member add m4 --peer-urls=$new --learner", before: forgetAdded, mask: members },
    { words: "member add m4 --peer-urls=$taken", mask: members },
    { words: "member add m5 --peer-urls=http://127.0.0.1:9 --learner", mask: members },
    { words: "member add m5 --peer-urls=nonsense", mask: members },
  ],
  "member update": [
    { words: "member update $added --peer-urls=http://127.0.0.1:9", before: addVoter, mask: members },
    "member update 123456 --peer-urls=http://127.0.0.1:9",
  ],
  "member promote": [
    { words: "member promote $added", before: add, mask: members },
    {
      words: "member promote $added",
      before: (side) => side.startAdded(),
      formats: ["simple", "json", "protobuf"],
      mask: members,
    },
    "member promote $m2",
    "member promote 123456",
  ],
  "member remove": [
    { words: "member remove $added", before: add, mask: members },
    "member remove 123456",
    // Quorate's command reads the word as a name. The exit code is the same.
    {
      words: "member remove nonsense",
      mask: (text) => text.replace(/bad member ID arg .*/, 'no member is named "nonsense"'),
    },
  ],
};

/** The stores are equal, except for ids in the keys of locks and elections. */
export const hashes: Subcommands = {
  "endpoint hashkv": [
    { words: "endpoint hashkv", everywhere: true, mask: anyOrder },
    { words: "endpoint hashkv --cluster", mask: anyOrder },
    "endpoint hashkv --rev=1000000",
  ],
};

/** Raises the alarm as the second member would if it were full. */
const raise = (side: Side): Promise<unknown> =>
  side.client.unary(rpcs.MaintenanceAlarm, {
    action: AlarmRequestAlarmAction.ACTIVATE,
    memberID: BigInt(`0x${side.words.get("m2")}`),
    alarm: AlarmType.NOSPACE,
  });

const health: Case = { words: "endpoint health", everywhere: true, mask: chain(times, anyOrder) };
const status: Case = { words: "endpoint status", everywhere: true, mask: chain(ownFigures, anyOrder) };

export const maintenance: Subcommands = {
  "endpoint health": [health, { ...health, words: "endpoint health --cluster" }],
  "endpoint status": [status, { ...status, words: "endpoint status --cluster" }],
  // The contents of the files differ. etcdctl checks the size, and backup.test.ts the contents.
  "snapshot save": ["snapshot save $file"],
  "alarm list": [
    "alarm list",
    { words: "alarm list", before: raise },
    "put refused x",
    "lease grant 60",
    "del nothing",
    health,
    { ...status, formats: ["json", "fields"] },
  ],
  "alarm disarm": [{ words: "alarm disarm", before: raise }, "alarm disarm"],
  defrag: [
    { words: "defrag", everywhere: true, mask: times },
    { words: "defrag --cluster", mask: chain(times, anyOrder) },
  ],
  "move-leader": [
    "move-leader 123456",
    "move-leader $m2",
    "move-leader $m3",
    { words: "move-leader $m1", everywhere: true },
  ],
};
