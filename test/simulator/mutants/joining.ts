import type { Setup } from "../joining/scene.ts";
import type { Mutant } from "./mutant.ts";

function only(episode: string, founders: number, members = founders): Partial<Setup> {
  return { only: episode, episodes: 1, flags: "sized", founders, members };
}

/** Members with --join. These mutants are searched with the runs of ../joining. */
export const joiningMutants: readonly (Mutant & { readonly aim: Partial<Setup> })[] = [
  {
    name: "a-majority-founds",
    file: "src/member/lifecycle/decide.ts",
    from: `if (objections.length > 0)`,
    to: `if (2 * objections.length >= answers.size)`,
    why: "Founders that have lost their disks found a second cluster while the member with the data does not answer.",
    seenBy: ["histories"],
    aim: only("lost majority", 3),
  },
  {
    name: "any-process-answers-for-a-founder",
    file: "src/member/lifecycle/joining/presences.ts",
    from: `typeof answer === "string" ? answer : objectionOf(own, url, answer, answers);`,
    to: `typeof answer === "string" ? answer : answer.phase === "empty" ? undefined : objectionOf(own, url, answer, answers);`,
    why: "The name of the founder with the data leads to an empty member, whose answer counts twice.",
    seenBy: ["histories"],
    aim: only("lost majority", 3),
  },
  {
    name: "a-founder-does-not-listen-first",
    file: "src/member/lifecycle/joining/endpoint.ts",
    from: `?? now) >= this.#deps.config.electionMs;`,
    to: `?? now) >= 0;`,
    why: "The only founder has lost its disk, and founds a second cluster before the members that joined it can call it.",
    seenBy: ["histories"],
    aim: only("lost minority", 1, 3),
  },
  {
    name: "calls-wait-for-a-silent-member",
    file: "src/member/lifecycle/joining/autopilot.ts",
    from: `this.#context.channel.survey(urls, CALL_ELECTIONS`,
    to: `await this.#context.channel.survey(urls, CALL_ELECTIONS`,
    why: "The only founder has lost its disk, and founds a second cluster while a call to another member hangs.",
    seenBy: ["histories"],
    aim: only("lost majority", 1, 3),
  },
  {
    name: "removed-founders-are-not-called",
    file: "src/member/lifecycle/joining/autopilot.ts",
    from: `urls.push(...founders);`,
    to: `urls.push();`,
    why: "The only founder was removed, starts with an empty disk, and founds a second cluster.",
    seenBy: ["histories"],
    aim: { ...only("member remove", 1, 2), flags: "plain" },
  },
  {
    name: "a-lone-voter-serves-beside-its-cluster",
    file: "src/member/lifecycle/decide.ts",
    from: `isOnlyVoter && view.leaderId !== undefined`,
    to: `!isOnlyVoter && view.leaderId !== undefined`,
    why: "A machine with the data of a cluster of one serves it at the address of a member of another cluster.",
    seenBy: ["second life"],
    aim: only("data of another cluster", 3),
  },
  {
    name: "a-copy-that-was-cut-off-runs-on",
    file: "src/member/lifecycle/joining/autopilot.ts",
    from: `throw new ConfigError(twinRefusal(answer));`,
    to: `void new ConfigError(twinRefusal(answer));`,
    why: "A process with a copy of a member's data misses that member at its start, and is never refused.",
    seenBy: ["liveness", "second life"],
    aim: only("second process", 3),
  },
  {
    name: "the-only-founder-gives-up-healing",
    file: "src/member/lifecycle/decide.ts",
    from: `config.join?.size === 1`,
    to: `config.join?.size !== 1`,
    why: "The only founder crashes while it heals. It then knows no other member, and exits at each start.",
    seenBy: ["member"],
    aim: { ...only("member remove", 1, 2), episodes: 3, faults: ["crash at a disk operation"] },
  },
  {
    name: "two-voters-stop-at-once",
    file: "src/member/lifecycle/joining/member-records.ts",
    from: `conditionOf(first) !== "running") return true;`,
    to: `conditionOf(first) !== "running") return false;`,
    why: "A cluster shrinks from two members to one, which has no majority to remove the other.",
    seenBy: ["liveness"],
    aim: only("new size", 2),
  },
  {
    name: "the-oldest-log-continues",
    file: "src/member/lifecycle/joining/presences.ts",
    from: `byLatestLog(a.view, b.view) ||`,
    to: `byLatestLog(b.view, a.view) ||`,
    why: "After the loss of a majority, writes are lost although a remaining member had them.",
    seenBy: ["durability"],
    aim: only("lost majority", 5),
  },
];
