import type { Mutant } from "./mutant.ts";

/** Members with --join. These mutants are searched with the runs of ../joining. */
export const joiningMutants: readonly Mutant[] = [
  {
    name: "a-majority-founds",
    file: "src/member/joining/start-decision.ts",
    from: `const isUnanimous = objections.length === 0;`,
    to: `const isUnanimous = answers.size - objections.length >= majority(answers.size);`,
    why: "Founders that have lost their disks found a second cluster while the member with the data does not answer.",
    seenBy: ["histories"],
  },
  {
    name: "any-process-answers-for-a-founder",
    file: "src/member/joining/start-decision.ts",
    from: `typeof answer === "string" ? answer : objectionOf(own, url, answer, answers);`,
    to: `typeof answer === "string" ? answer : answer.phase === "empty" ? undefined : objectionOf(own, url, answer, answers);`,
    why: "The name of the founder with the data leads to an empty member, whose answer counts twice.",
    seenBy: ["histories"],
  },
  {
    name: "a-founder-does-not-listen-first",
    file: "src/member/joining/lobby.ts",
    from: `host.env.now() - this.#openedAt >= config.electionMs;`,
    to: `host.env.now() - this.#openedAt >= 0 * config.electionMs;`,
    why: "The only founder has lost its disk, and founds a second cluster before the members that joined it can call it.",
    seenBy: ["histories"],
  },
  {
    name: "calls-wait-for-a-silent-member",
    file: "src/member/joining/autopilot.ts",
    from: `this.#channel.survey(urls, CALL_ELECTIONS`,
    to: `await this.#channel.survey(urls, CALL_ELECTIONS`,
    why: "The only founder has lost its disk, and founds a second cluster while a call to another member hangs.",
    seenBy: ["histories"],
  },
  {
    name: "two-voters-stop-at-once",
    file: "src/member/joining/seating.ts",
    from: `conditionOf(first) !== "running") return true;`,
    to: `conditionOf(first) !== "running") return false;`,
    why: "A cluster shrinks from two members to one, which has no majority to remove the other.",
    seenBy: ["liveness"],
  },
  {
    name: "the-oldest-log-continues",
    file: "src/member/joining/recovery.ts",
    from: `byLatestLog(a.view, b.view) ||`,
    to: `byLatestLog(b.view, a.view) ||`,
    why: "After the loss of a majority, writes are lost although a remaining member had them.",
    seenBy: ["durability"],
  },
];
