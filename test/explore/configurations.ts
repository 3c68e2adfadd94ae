import type { Configuration } from "./configuration.ts";

/** Without pre-vote and the lease, any member can depose a leader at any time. That takes fewer steps than timeouts do. */
const EAGER = "check=all preVote=false checkQuorum=false";
/** Followers learn of a commit with the next entries, as they do on a busy leader. */
const BUSY = "slow * news";
const powerCut = (member: string): string => `power-cut ${member}; restart ${member}`;
const tornWrite = (member: string): string => `tear-write ${member}; restart ${member}`;
/** n1 and n3 have each led a term, and have entries that no other member has. */
const CONFLICT = "given n1 term=2 log=1@1,2@1=a; given n2 term=2 vote=n3; given n3 term=2 vote=n3 log=1@2";

export const configurations: readonly Configuration[] = [
  // Elections.
  {
    name: "votes",
    setup: `cluster 3 ${EAGER}; ${BUSY}; slow * disk`,
    events: { "campaign *": 2, [powerCut("*")]: 1 },
    inFlight: 2,
  },
  {
    name: "repeated-vote",
    setup: `cluster 3 ${EAGER}; ${BUSY}; slow n2 disk`,
    events: { "campaign n1": 1, "campaign n3": 1, [powerCut("n2")]: 1 },
    inFlight: 2,
    repeats: 1,
    isQuick: true,
  },
  {
    name: "candidate-crashes",
    setup: `cluster 3 ${EAGER}; ${BUSY}; slow n1 disk`,
    events: { "campaign n1": 2, "propose n1 a#": 2, [powerCut("n1")]: 1 },
    inFlight: 2,
  },
  {
    name: "pre-vote",
    setup: `cluster 3 check=all; ${BUSY}`,
    events: { "campaign *": 3 },
    inFlight: 2,
  },
  {
    name: "timeouts",
    setup: `cluster 3 check=all electionTicks=5 heartbeatTicks=4; elect n1; ${BUSY}; cut n2; propose n1 a; deliver; heal; slow n3 disk`,
    events: { "tick n2 | tick * 6": 3, "gone n2 n1 | gone n3 n1 | unfit n3 | stepDown n1 | propose n1 b": 1 },
    inFlight: 2,
  },
  {
    name: "five-voters",
    setup: `cluster 5 ${EAGER}; elect n1; ${BUSY}`,
    events: { "campaign n5": 1, "propose n1 a | read n1 r | read n2 r": 1 },
    inFlight: 3,
  },

  // Replication.
  {
    name: "replication",
    setup: `cluster 3 ${EAGER}; elect n1; ${BUSY}; slow * disk; propose n1 a`,
    events: { "propose n1 b": 1, "campaign n3": 1, [`${powerCut("n1")} | ${powerCut("n2")} | ${tornWrite("n2")}`]: 1 },
    inFlight: 2,
  },
  {
    name: "repeated-append",
    setup: `cluster 3 ${EAGER}; elect n1; ${BUSY}`,
    events: { "propose n1 a# | tick n3": 2, "campaign n3": 1 },
    inFlight: 2,
    repeats: 1,
    isQuick: true,
  },
  {
    name: "unsynced-commit",
    setup: `cluster 3 check=all; elect n1; ${BUSY}; cut n3; propose n1 a; deliver; heal; gone n3 n1; tick n1 2; drop n2; drop n3; slow n1 disk`,
    events: {
      "flush n1 | tick n1 | tick n2 2": 1,
      [powerCut("n1")]: 1,
      "campaign n1 | campaign n3": 1,
      "read n1 r | read n2 r": 1,
    },
    inFlight: 2,
  },
  {
    name: "figure-8",
    setup: `cluster 3 ${EAGER} maxMessageBytes=1; ${BUSY}; ${CONFLICT}`,
    events: { "campaign n1 | campaign n3": 2 },
    inFlight: 2,
    isQuick: true,
  },
  {
    name: "flow-control",
    setup: `cluster 3 check=all maxInflight=1 maxMessageBytes=1 maxUncommittedBytes=9; elect n1; ${BUSY}; cut n2; propose n1 a; deliver; heal; cut n3; slow n2 apply`,
    events: { "propose n1 b#": 2, "tick n1": 3, "unreachable n1 n2 | trim n1 | tell n1": 2 },
    inFlight: 3,
    repeats: 1,
  },
  {
    name: "batches",
    setup: `cluster 3 ${EAGER}; elect n1; ${BUSY}; slow n2 disk`,
    events: { "hold n1 | hold n2": 1, "propose n1 a#": 2, "campaign n3": 1 },
    inFlight: 2,
  },

  // Reads.
  {
    name: "reads",
    setup: `cluster 3 ${EAGER}; elect n1; ${BUSY}; propose n1 a`,
    events: { "read * r# | read-as-etcd n2 r#": 2, "campaign n3": 1 },
    inFlight: 2,
  },
  {
    name: "read-rounds",
    setup: `cluster 3 ${EAGER}; elect n1; ${BUSY}`,
    events: { "read n1 r# | tick n1": 2, "campaign n3": 1 },
    inFlight: 2,
    isQuick: true,
  },
  {
    name: "reads-with-learners",
    setup: `cluster 3 learners=2 ${EAGER}; elect n1; ${BUSY}`,
    events: { "read n1 r | read n4 r": 1, "campaign n3": 1 },
    inFlight: 2,
  },
  {
    name: "repeated-read",
    setup: `cluster 3 ${EAGER}; elect n1; ${BUSY}; read-as-etcd n2 r`,
    events: { "read n1 s": 1, "campaign n3": 1 },
    inFlight: 3,
    repeats: 1,
  },
  {
    name: "polls",
    setup: `cluster 5 ${EAGER}; elect n1; ${BUSY}; read n2 first; deliver; cut n5->n1; cut n5->n2`,
    events: { "read n2 r#": 2, "campaign n5": 1 },
    inFlight: 3,
  },
  {
    // n2 and n3 do not know that n6 and n7 vote, and take themselves and n1 for a majority.
    name: "poll-of-an-outdated-member",
    setup: `cluster 5 learners=2 ${EAGER}; elect n1; read n2 first; deliver; cut n2; cut n3; change n1 addVoter:6 addVoter:7; deliver; heal; ${BUSY}; cut n7->n1; cut n7->n2; cut n7->n3`,
    events: { "read n2 r": 1, "campaign n7": 1 },
    inFlight: 3,
  },
  {
    name: "reads-after-a-forwarded-write",
    setup: `cluster 3 ${EAGER}; elect n1; ${BUSY}; propose n2 a`,
    events: { "read * r | read-as-etcd n3 r": 1, "campaign n3": 1 },
    inFlight: 2,
    isQuick: true,
  },

  // Membership.
  {
    name: "learner",
    setup: `cluster 3 ${EAGER}; elect n1; add n4; ${BUSY}; change n1 addLearner:4`,
    events: { "change n1 addVoter:4 | read n1 r | read n4 r": 1, "campaign n3 | campaign n4": 1 },
    inFlight: 2,
  },
  {
    name: "grow",
    setup: `cluster 1 learners=2 ${EAGER}; elect n1; ${BUSY}; slow n1 disk`,
    events: {
      "change n1 addVoter:2 addVoter:3": 1,
      "propose n1 a": 1,
      "campaign n3": 1,
    },
    inFlight: 2,
  },
  {
    name: "learners-outnumber",
    setup: `cluster 1 learners=2 ${EAGER}; elect n1; ${BUSY}; slow n1 disk`,
    events: { "propose n1 a | change n1 addVoter:2": 1, "campaign n1 | tick n3 20": 1, [powerCut("n1")]: 1 },
    inFlight: 2,
    isQuick: true,
  },
  {
    name: "shrink",
    setup: `cluster 3 ${EAGER}; cut n3; elect n1; heal; trim n2; ${BUSY}; slow n2 apply`,
    events: {
      "change n1 remove:3 remove:2 | change n1 remove:1": 1,
      "propose n1 a": 1,
      "campaign n2 | campaign n3": 1,
    },
    inFlight: 2,
  },
  {
    name: "rival-changes",
    setup: `cluster 4 ${EAGER}; elect n1; ${BUSY}`,
    events: { "change n1 remove:4": 1, "change n4 remove:1": 1, "campaign n1 | campaign n4": 2 },
    inFlight: 2,
  },
  {
    name: "torn-change",
    setup: `cluster 3 learners=2 ${EAGER}; elect n1; ${BUSY}; slow n3 disk; change n1 addVoter:4 addVoter:5; deliver n2; deliver n1; hold n3; deliver n3; release n3; slow n2 disk; deliver n2; cut n1->n2; cut n1->n3; deliver; cut n1->n5; cut n3->n1; cut n4->n2; cut n4->n3`,
    events: { [tornWrite("n3")]: 1, "campaign n3": 1, "campaign n4": 1 },
    inFlight: 2,
  },
  {
    name: "last-voter",
    setup: `cluster 2 check=all; elect n1; ${BUSY}; slow * disk; slow * apply`,
    events: {
      "change n1 remove:1 | change n1 remove:2": 1,
      "transfer n1 n2 | propose n1 a": 1,
      "campaign *": 1,
      [`${powerCut("*")} | ${tornWrite("*")}`]: 1,
    },
    inFlight: 2,
  },

  // Voters become learners, and learners serve clients.
  {
    name: "demotion",
    setup: `cluster 3 ${EAGER}; elect n1; ${BUSY}`,
    events: {
      "change n1 addLearner:1 | change n1 addLearner:2": 1,
      "propose n2 a | read n2 r | transfer n1 n2": 1,
      "campaign n3": 1,
    },
    inFlight: 2,
  },
  {
    // n2 does not know that it has lost its vote. n3 and n4 can elect a leader without n1 and n2.
    name: "unnoticed-demotion",
    setup: `cluster 4 ${EAGER}; elect n1; read n2 first; deliver; cut n2; change n1 addLearner:2; deliver; heal; ${BUSY}`,
    events: { "propose n2 a | read n2 r | campaign n2": 1, "campaign n4": 1 },
    inFlight: 2,
  },
  {
    name: "demoted-voters-outnumber",
    setup: `cluster 5 ${EAGER}; elect n1; change n1 addLearner:4 addLearner:5; deliver; ${BUSY}`,
    events: { "propose n4 a": 1, "campaign n3": 1 },
    inFlight: 2,
  },
  {
    name: "move",
    setup: `cluster 1 learners=1 ${EAGER}; elect n1; ${BUSY}; slow n1 apply; change n1 addVoter:2`,
    events: { "transfer n1 n2": 1, "change n2 addLearner:1": 1, "propose n1 a | read n1 r | campaign n1": 1 },
    inFlight: 2,
  },
  {
    name: "learner-forgets-its-leader",
    setup: `cluster 2 learners=1 check=all preVote=false; elect n1; ${BUSY}; change n1 addVoter:3`,
    events: { "gone n3 n1": 1, "submit n3 a | read n3 r": 1, "campaign n3": 1 },
    inFlight: 2,
  },

  // Transfer of leadership.
  {
    name: "transfer",
    setup: `cluster 3 check=all; elect n1; ${BUSY}`,
    events: { "submit * a": 1, "transfer n1 n2 | transfer n2 n1 | transfer n3 n3": 2 },
    inFlight: 2,
  },
  {
    name: "repeated-proposal",
    setup: `cluster 2 check=all; elect n1`,
    events: { "submit * a": 1, "transfer n1 n2 | transfer n2 n1": 2, [powerCut("n2")]: 1 },
    inFlight: 2,
    isQuick: true,
  },
  {
    name: "copied-proposal",
    setup: `cluster 2 check=all; elect n1`,
    events: { "submit n2 a": 1, "submit n2 b": 1, "transfer n1 n2": 1 },
    inFlight: 2,
    repeats: 1,
    isQuick: true,
  },

  // Followers that are far behind.
  {
    name: "snapshot",
    setup: `cluster 3 ${EAGER}; elect n1; cut n3; propose n1 a; deliver; compact n1; trim n1; unreachable n1 n3; heal; ${BUSY}; slow n3 disk; slow n3 apply; tick n1; drop n2`,
    events: {
      "propose n1 b": 1,
      "report n1 n3 ok | report n1 n3 failed": 1,
      "campaign n2 | campaign n3": 1,
      [`${powerCut("n3")} | ${tornWrite("n3")}`]: 1,
    },
    inFlight: 2,
  },
  {
    name: "snapshot-with-change",
    setup: `cluster 3 learners=1 ${EAGER}; elect n1; cut n4; slow n3 apply; change n1 addVoter:4; deliver; heal; cut n3; rounds 2; change n1 remove:4; deliver; compact n1; trim n1; unreachable n1 n3; heal; ${BUSY}; slow n3 disk; tick n1; drop n2`,
    events: { "campaign *": 1, "propose n1 a": 1, [powerCut("n3")]: 1 },
    inFlight: 2,
  },
  {
    name: "log-on-disk",
    setup: `cluster 3 ${EAGER} electionTicks=2; ${CONFLICT}; given n1 term=2 log=1@1,2@1,3@1; cut n1; elect n3; propose n3 b; deliver; heal; cut n2; ${BUSY}; slow n3 reads`,
    events: {
      "tick n3": 3,
      "trim n3 | trim n3 1": 1,
      "compact n3 | compact n3 1 | shrink n3 3": 1,
      "unreachable n3 n1 | report n3 n1 failed": 1,
    },
    inFlight: 2,
    repeats: 1,
    isQuick: true,
  },
  {
    name: "needless-snapshot",
    setup: `cluster 3 check=all maxInflight=1; elect n1; ${BUSY}; propose n1 a; deliver n2; deliver n1`,
    events: { "compact n1; trim n1": 2, "propose n1 b": 1, "tick n1 | unreachable n1 n3": 1 },
    inFlight: 2,
  },

  // Disks that were rolled back to an older copy.
  {
    name: "lost-entries",
    setup: `cluster 3 ${EAGER}; elect n1; cut n2; propose n1 a; deliver; given n3 term=1 vote=n1 commit=1 log=1@1; tick n1; deliver; heal; ${BUSY}`,
    events: { "campaign * | tick n3 20": 3, "stepDown n1": 1 },
    inFlight: 2,
  },
  {
    name: "set-back",
    setup:
      "cluster 3 check=branches preVote=false checkQuorum=false; elect n1; cut n2; propose n1 a; deliver; heal; slow * news",
    events: {
      "given n3 term=1 commit=1 log=1@1 | given n3 term=1 commit=2 log=1@1,2@1=b": 1,
      "tick n1 | read n3 r#": 2,
      "campaign n2 | propose n1 c": 1,
    },
    inFlight: 2,
  },
  {
    name: "branches",
    setup: `cluster 3 check=branches preVote=false checkQuorum=false; given n1 term=1 commit=2 log=1@1,2@1=a; given n2 term=1 commit=2 log=1@1,2@1=b; given n3 term=1 commit=1 log=1@1; restart n3 behind`,
    events: { "campaign *": 1, "propose n1 c | propose n2 c": 1, "tick n1 | read n2 r": 1 },
    inFlight: 2,
  },
];
