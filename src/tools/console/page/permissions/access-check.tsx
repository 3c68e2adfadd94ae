import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { WireRange } from "../../../../client/key-range.ts";
import { bytesOf, visible } from "../../../cli/terminal/text.ts";
import type { Answer, Overview } from "../../permissions/directory.ts";
import type { Grant, Verdict } from "../../permissions/verdict.ts";
import type { RequestOf } from "../api.ts";
import { Select, TextField } from "../controls.tsx";
import { Await } from "../feedback.tsx";
import { useCall } from "../hooks.ts";
import { RangeText } from "../key-text.tsx";
import { List } from "../lists.tsx";
import { navigate, type Params, usePlace } from "../router.ts";
import { UserText } from "../user-text.tsx";

type Asked = RequestOf<"permissions.may">;

export const LEVELS = ["read", "write", "read, write"];
const ACTIONS = Object.entries({ read: "read", write: "write" });
const SCOPES = Object.entries({ key: "the key", prefix: "the prefix" });

interface Props {
  readonly overview: Overview;
  /** The question is asked again when this changes. */
  readonly round: number;
  /** Called when a check fails, or contradicts the overview. */
  readonly onDoubt: () => void;
}

/** The question is in the address, so that an answer can be passed on as a link. */
export function AccessCheck({ overview: { users, self, seesAll, leftOut, areUsersOn }, round, onDoubt }: Props) {
  const { params } = usePlace();
  const { user, key = "" } = params;
  const [action, isPrefix] = [params.action === "write" ? "write" : "read", params.scope === "prefix"] as const;
  const asked = user === undefined ? undefined : { user, action, key: bytesOf(key), isPrefix };
  const [checks, setChecks] = useState(0);
  const names = [...new Set([...users.map(({ name }) => name), ...(user === undefined ? [] : [user])])];
  const hasList = leftOut === 0 && names.length > 0;
  const first = user ?? (seesAll ? undefined : self) ?? (hasList ? names[0] : undefined) ?? "";
  const [edits, setEdits] = useState<Params>({});
  const fields = { user: first, action, scope: isPrefix ? "prefix" : "key", key, ...edits };
  const setter = (name: keyof typeof fields) => (text: string) => setEdits((last) => ({ ...last, [name]: text }));
  const submit = (event: Event): void => {
    event.preventDefault();
    navigate("permissions", { ...params, ...fields });
    setChecks(checks + 1);
  };
  const options = names.map((name) => [name, visible(bytesOf(name), 40)] as const);
  return (
    <section class="card stack">
      <h2>May a user read or write a key?</h2>
      <form class="row toolbar" onSubmit={submit}>
        {hasList ? (
          <Select label="User" options={options} value={fields.user} onChoice={setter("user")} />
        ) : (
          <TextField caption="User" required value={fields.user} onText={setter("user")} />
        )}
        <Select label="Action" options={ACTIONS} value={fields.action} onChoice={setter("action")} />
        <Select label="What" options={SCOPES} value={fields.scope} onChoice={setter("scope")} />
        <TextField
          caption="Key or prefix"
          layout="field filter"
          class="mono"
          value={fields.key}
          onText={setter("key")}
        />
        <button type="submit" class="primary">
          Check
        </button>
      </form>
      <div class="answer live-region" role="status" aria-label="Answer">
        {asked && <OneAnswer key={`${round} ${checks}`} {...{ asked, areUsersOn, onDoubt }} />}
      </div>
    </section>
  );
}

type AnswerProps = { readonly asked: Asked } & Pick<Overview, "areUsersOn"> & Pick<Props, "onDoubt">;

/** Each check has its own, so that an earlier "Yes" does not stay while a check runs, or after it has failed. */
function OneAnswer({ asked, areUsersOn, onDoubt }: AnswerProps) {
  const loaded = useCall("permissions.may", asked);
  const hasDoubt = loaded.error !== undefined || loaded.value?.areUsersOn === !areUsersOn;
  useEffect(() => {
    if (hasDoubt) onDoubt();
  }, [hasDoubt]);
  return <Await loaded={loaded}>{(answer) => <AnswerNote asked={asked} answer={answer} />}</Await>;
}

function AnswerNote({ asked, answer: { areUsersOn, verdict } }: { readonly asked: Asked; readonly answer: Answer }) {
  const { user, action, key, isPrefix } = asked;
  if (verdict === undefined) {
    return (
      <p class="note">
        <strong>Unknown.</strong> The cluster tells only <UserText text={user} /> and users with the role root what that
        user may do.
      </p>
    );
  }
  const { isAllowed } = verdict;
  const isAll = isPrefix && key === "";
  return (
    <div class={`note ${isAllowed || !areUsersOn ? "ok" : "critical"}`}>
      <p>
        <strong>{isAllowed || !areUsersOn ? "Yes." : "No."}</strong>{" "}
        {!areUsersOn && "Authentication is disabled, so every client may. Once it is enabled, "}
        <UserText text={user} /> may {isAllowed ? "" : "not "}
        {action} {isAll ? "all keys" : isPrefix ? "all keys with the prefix " : "the key "}
        {!isAll && <UserText bytes={key} />}.
      </p>
      <Reasons verdict={verdict} action={action} />
    </div>
  );
}

function Reasons({ verdict, action }: { readonly verdict: Verdict; readonly action: string }) {
  const { isAllowed, reason, granting, gaps, others, needsSeveral } = verdict;
  if (reason === "root") return <p>The user has the role root, which may do everything.</p>;
  if (reason === "unknownUser") return <p>The cluster has no user with this name.</p>;
  if (reason === "noRoles") return <p>The user has no role, and only roles have permissions.</p>;
  const grantText = (grant: Grant) => (
    <>
      The role <UserText text={grant.role} /> may {LEVELS[grant.permType]?.replace(",", " and")}{" "}
      <RangeText range={grant} />
    </>
  );
  if (isAllowed) return list(needsSeveral ? "These ranges together cover it:" : "Granted by:", granting, grantText);
  const gapText = (gap: WireRange) => <RangeText range={gap} />;
  return (
    <>
      {granting.length === 0 && <p>No role of the user grants it.</p>}
      {granting.length > 0 && list("The cluster refuses a request for the whole prefix. Not covered:", gaps, gapText)}
      {list("Covered:", granting, grantText)}
      {list(`Not a permission to ${action}:`, others, grantText)}
    </>
  );
}

function list<Item>(title: string, items: readonly Item[], show: (item: Item) => ComponentChildren) {
  if (items.length === 0) return null;
  return (
    <>
      <p>{title}</p>
      <List items={items} show={show} most={20} />
    </>
  );
}
