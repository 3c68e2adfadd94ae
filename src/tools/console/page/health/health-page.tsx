import "./health.css";
import { createContext, Fragment } from "preact";
import { useContext } from "preact/hooks";
import type { Instruction } from "../../../../server/recovery/next-step.ts";
import { actionsOf, firstStepOf } from "../../../doctor/actions.ts";
import { type MemberHealth, type Problem, type Severity, shownLifecycle } from "../../../doctor/diagnosis.ts";
import type { HealthChange, HealthReport } from "../../health.ts";
import { clockText, dayAndClockText } from "../clock.ts";
import { Command } from "../copy.tsx";
import { ErrorNote, Progress } from "../feedback.tsx";
import type { Loaded } from "../hooks.ts";
import { List } from "../lists.tsx";
import { href } from "../router.ts";

/** The frame follows the health of the cluster, on every page. */
export const Reports = createContext({} as Loaded<HealthReport>);

const SIGNS: Readonly<Record<Severity, string>> = { ok: "✓", notice: "i", warning: "!", critical: "✕" };

/** Problems that the page Cluster can mend. */
const MENDABLE =
  /^(member-(down|not-started)|replica-down|learner-ready|even-voters|alarm-nospace|(quota|memory)-nearly-full|never-compacted|unused-space)$|backup/;

/** The texts of a diagnosis have no hidden characters. */
export function HealthPage() {
  const { value: report, error, reload } = useContext(Reports);
  return (
    <div class="stack health">
      <ErrorNote error={error} retry={reload} />
      {report === undefined && error === undefined && <Progress label="Examining the members…" />}
      {report !== undefined && <Report report={report} isCurrent={error === undefined} />}
    </div>
  );
}

function Report({ report, isCurrent }: { readonly report: HealthReport; readonly isCurrent: boolean }) {
  const { summary, severity, at, members, problems, archive, unchecked, isComplete, changes } = report;
  const calm = isComplete ? "ok" : "notice";
  const tone = !isCurrent ? "" : severity === "ok" || severity === "notice" ? calm : severity;
  return (
    <>
      <div class={`health-summary ${tone}`}>
        <span class="health-sign" aria-hidden="true">
          {tone === "" ? "?" : SIGNS[tone]}
        </span>
        <div>
          <h2 aria-live="polite">{summary}</h2>
          <p class="muted">
            {isCurrent ? "Checked" : "Not current. Last checked"} at {clockText(at)}
          </p>
        </div>
      </div>
      {members.length > 0 && (
        <ul class="health-members" aria-label="Members">
          {members.map((member) => (
            <Member key={member.id} member={member} problems={problems} isCurrent={isCurrent} />
          ))}
        </ul>
      )}
      <p class={isCurrent ? "" : "muted"}>
        <strong>Archive:</strong> {archive.summary}
      </p>
      {problems.map((problem) => (
        <ProblemCard key={`${problem.kind} ${problem.members}`} problem={problem} />
      ))}
      {changes.length > 1 && <Changes changes={changes} />}
      {unchecked.length > 0 && (
        <section class="health-aside">
          <h3>Not checked</h3>
          <List class="muted" items={unchecked} show={(text) => text} />
        </section>
      )}
    </>
  );
}

interface MemberProps {
  readonly member: MemberHealth;
  readonly problems: readonly Problem[];
  readonly isCurrent: boolean;
}

function Member({ member, problems, isCurrent }: MemberProps) {
  const { name, id, address, role, isReachable, state } = member;
  const own = problems.find(({ severity, members }) => severity !== "notice" && members.includes(name));
  const tone = !isReachable && role !== "replica" ? "critical" : (own?.severity ?? member.stateSeverity);
  const lifecycle = shownLifecycle(member);
  return (
    <li class={`card ${isCurrent ? tone : ""}`}>
      <div class="row">
        <span class="health-sign" aria-hidden="true">
          {isCurrent ? SIGNS[tone] : "?"}
        </span>
        <strong class="grow">
          <bdi>{name}</bdi>
        </strong>
        {role !== "unknown" && <span class={role === "leader" ? "badge notice" : "badge"}>{role}</span>}
        {lifecycle && <span class="badge">{lifecycle}</span>}
      </div>
      <p class="health-state">{state}</p>
      <p class="mono muted">{address}</p>
      {id !== name && <p class="mono muted">{id}</p>}
    </li>
  );
}

function ProblemCard({ problem }: { readonly problem: Problem }) {
  const { kind, severity, title, meaning, ifIgnored, laterSteps = [], manual } = problem;
  return (
    <section class="card stack health-problem">
      <h3>
        <span class={`badge ${severity}`}>{severity}</span> {title}
      </h3>
      <dl class="facts">
        <dt>What it means</dt>
        <dd>{meaning}</dd>
        <dt>If nobody acts</dt>
        <dd>{ifIgnored}</dd>
        <dt>Next step</dt>
        <dd class="stack">
          <p class="health-next">{problem.nextStep}</p>
          <Actions of={firstStepOf(problem)} />
          {MENDABLE.test(kind) && <a href={href("cluster")}>Members and maintenance</a>}
          {kind === "users-off" && <a href={href("permissions")}>Users and roles</a>}
        </dd>
        {laterSteps.map((later) => (
          <Fragment key={later.text}>
            <dt>Otherwise</dt>
            <dd class="stack">
              <p>{later.text}</p>
              <Actions of={later} />
            </dd>
          </Fragment>
        ))}
        <dt>Manual</dt>
        <dd class="mono">docs/{manual}</dd>
      </dl>
    </section>
  );
}

function Actions({ of }: { readonly of: Instruction }) {
  return (
    <>
      {actionsOf(of).map(({ text, command }) => (
        <Fragment key={text ?? command}>
          {text !== undefined && <p>{text}</p>}
          {command !== undefined && <Command text={command} />}
        </Fragment>
      ))}
    </>
  );
}

function Changes({ changes }: { readonly changes: readonly HealthChange[] }) {
  return (
    <section class="health-aside">
      <h3>Since the console started</h3>
      <ol>
        {changes.map(({ at, severity, summary }) => (
          <li key={at} class={`health-change ${severity}`}>
            <time class="muted">{dayAndClockText(at)}</time> {summary}
          </li>
        ))}
      </ol>
    </section>
  );
}
