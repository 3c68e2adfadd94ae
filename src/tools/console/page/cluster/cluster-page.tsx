import "./cluster.css";
import { useState } from "preact/hooks";
import { sizeText } from "../../../cli/terminal/size-text.ts";
import { hasPriorities, isUpToDate, lagText } from "../../../doctor/roles.ts";
import {
  alarmText,
  type ClusterState,
  countedSize,
  entriesBehind,
  hasCaughtUp,
  type MemberState,
  nameOf,
  neededText,
  obstacleOf,
} from "../../cluster/state.ts";
import { Button } from "../controls.tsx";
import { Await } from "../feedback.tsx";
import { useCall } from "../hooks.ts";
import { LargestPrefixes } from "../keys/largest-prefixes.tsx";
import { href } from "../router.ts";
import { type Column, Table } from "../table.tsx";
import { UserText } from "../user-text.tsx";
import { LastHour } from "./last-hour.tsx";
import { type Choice, labelOf, OperationForm } from "./operation-forms.tsx";

const EVERY_MS = 2_000;

export function ClusterPage() {
  const loaded = useCall("cluster.state", {}, { everyMs: EVERY_MS });
  const [choice, choose] = useState<Choice>();
  const { value: state, reload } = loaded;
  const close = (): void => {
    choose(undefined);
    reload();
  };
  return (
    <>
      <Await loaded={loaded}>{(shown) => <Overview state={shown} choose={choose} />}</Await>
      <LastHour />
      <LargestPrefixes />
      {state && choice && <OperationForm key={choice.kind} {...choice} state={state} onClose={close} choose={choose} />}
    </>
  );
}

function Overview({ state, choose }: { readonly state: ClusterState; readonly choose: (choice: Choice) => void }) {
  const { members, alarms, revision, compacted } = state;
  const voters = members.filter(({ role }) => role === "voter");
  const working = voters.filter(({ isWorking }) => isWorking);
  const obstacle = obstacleOf(state);
  const button = (kind: Choice["kind"], label: string) => <Button label={label} onClick={() => choose({ kind })} />;
  return (
    <>
      {obstacle !== undefined && (
        <p class="note">
          {obstacle} The page <a href={href("health")}>Health</a> says what to do.
        </p>
      )}
      {alarms.length > 0 && (
        <div class="note row">
          <p class="grow">
            <UserText prose text={`Active: ${alarms.map((alarm) => alarmText(state, alarm)).join(" and ")}.`} />
          </p>
          {button("disarm", "Disarm…")}
        </div>
      )}
      <section class="card stack members" aria-labelledby="members">
        <div class="row">
          <div class="heading">
            <h2 id="members">Members</h2>
            <p class="muted">
              {voters.length > 0 && `${working.length} of ${voters.length} voters work, and ${neededText(voters)}.`}
              {revision !== undefined && ` Revision ${revision}`}
              {revision !== undefined && (compacted ? `, with history from ${compacted}.` : ".")}
            </p>
          </div>
          {obstacle === undefined && button("add", "Add a member…")}
          {button("compact", "Compact…")}
          {button("defragment", "Defragment…")}
          {button("backup", "Back up…")}
        </div>
        <Table
          label="Members"
          columns={obstacle === undefined ? [...columnsOf(members), actionsColumn(choose)] : columnsOf(members)}
          rows={members}
          keyOf={({ id }) => id}
          empty="No member answers."
        />
      </section>
    </>
  );
}

const UNKNOWN = <span class="muted">unknown</span>;

const columnsOf = (members: readonly MemberState[]): Column<MemberState>[] => [
  {
    title: "Name",
    cell: (member) => (
      <>
        <strong>
          <UserText prose text={nameOf(member)} most={100} />
        </strong>
        <div class="muted detail">
          <UserText prose text={(member.name === "" ? member.peerUrls : member.clientUrls).join(" ")} />
          {member.name !== "" && ` · ${member.id}`}
        </div>
      </>
    ),
  },
  {
    title: "Role",
    cell: (member) => (
      <>
        <Role {...member} />
        {hasPriorities(members) && <div class="muted detail">priority {member.priority ?? "unknown"}</div>}
      </>
    ),
  },
  { title: "Version", cell: (member) => <Version {...member} /> },
  { title: "Lag", numeric: true, cell: (member) => <Lag {...member} /> },
  { title: "Size", cell: (member) => <Size {...member} /> },
];

const actionsColumn = (choose: (choice: Choice) => void): Column<MemberState> => ({
  title: "Actions",
  cell: (member) => {
    const { role, isLeader, isWorking, name } = member;
    const action = (kind: Choice["kind"], label: string) => (
      <Button
        label={`${label}…`}
        class="small"
        aria-label={`${label}: ${labelOf(member)}`}
        onClick={() => choose({ kind, member })}
      />
    );
    return (
      <div class="actions">
        {name === "" && action("add", "Start")}
        {member.role === "learner" && name !== "" && action("promote", "Promote")}
        {role === "voter" && !isLeader && isWorking && action("lead", "Make leader")}
        {role === "voter" && action("replace", "Replace")}
        {action("remove", "Remove")}
      </div>
    );
  },
});

function Version({ program, version }: MemberState) {
  if (version === undefined) return UNKNOWN;
  return <UserText prose text={`${program === "quorate" ? "Quorate" : (program ?? "")} ${version}`.trim()} />;
}

/** A replica shows the age of its state. A count of entries would be 0 at a site that is partitioned as a whole. */
function Lag(member: MemberState) {
  const { role, lagMs } = member;
  if (role === "replica") return lagMs === undefined ? UNKNOWN : lagText(member);
  return entriesBehind(member) ?? UNKNOWN;
}

function problemOf(member: MemberState): string | undefined {
  if (member.name === "") return "not started";
  if (!member.isReachable) return "no answer";
  if (member.isSuperseded) return "superseded";
  if (!member.isWorking) return "no leader";
  if (member.role !== "replica" || isUpToDate(member)) return undefined;
  return member.lagMs === undefined ? "lag unknown" : "behind";
}

function Role(member: MemberState) {
  const { isLeader, role, isWorking } = member;
  const problem = problemOf(member);
  return (
    <span class="row">
      <span class={`badge ${isLeader ? "notice" : ""}`}>
        {isLeader ? "leader" : isWorking && role === "voter" ? "follower" : member.role}
      </span>
      {problem && <span class={`badge ${role !== "voter" ? "warning" : "critical"}`}>{problem}</span>}
      {member.role === "learner" && hasCaughtUp(member) && <span class="badge ok">caught up</span>}
    </span>
  );
}

function Size(member: MemberState) {
  const { size, sizeInUse, quota } = member;
  const counted = countedSize(member);
  if (counted === undefined || size === undefined) return UNKNOWN;
  const part = quota ? counted / quota : 0;
  return (
    <div class={`size ${part < 0.8 ? "notice" : part < 0.95 ? "warning" : "critical"}`}>
      {sizeText(counted)}
      {quota !== undefined && (
        <>
          <span class="muted">{` of ${sizeText(quota)} (${Math.round(part * 100)}%)`}</span>
          <div class="bar" aria-hidden="true">
            <div style={{ width: `${Math.min(100, part * 100)}%` }} />
          </div>
        </>
      )}
      {sizeInUse !== undefined && sizeInUse < 0.8 * size && (
        <div class="muted detail">{sizeText(size - sizeInUse)} can be freed</div>
      )}
    </div>
  );
}
