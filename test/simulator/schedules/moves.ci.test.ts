import { expect, test } from "vitest";
import { playOnStage } from "../../server/member/timeline/branch-scene.ts";
import { moveVoters, orderVoters } from "../joining/commands.ts";
import type { Pod } from "../joining/fleet.ts";
import { converge } from "../joining/stage.ts";

test("a move changes no role and no term until the new voters reach each other", () =>
  playOnStage({ flags: "sized", founders: 2, members: 2, replicas: 2, archives: false }, async (stage) => {
    const { fleet, network } = stage;
    const [voter, , first, second] = fleet.members as [Pod, Pod, Pod, Pod];
    for (const pod of fleet.members) fleet.switchOn(pod, 0);
    await converge(stage, "the bootstrap");
    const term = voter.process?.server?.status().raftTerm;
    network.cut(first.number, second.number);
    const output = await orderVoters(stage, [first, second]);
    expect(output).toContain(`${first.name} cannot reach ${second.name}`);
    expect(output).not.toContain("is a voter");
    expect(voter.process?.server?.status()).toMatchObject({ raftTerm: term });
    network.mend(first.number, second.number);
    await moveVoters(stage, [first, second]);
    await converge(stage, "the move", [first, second]);
  }));
