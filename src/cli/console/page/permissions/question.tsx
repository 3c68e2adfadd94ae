import type { ComponentChildren } from "preact";
import type { Permission } from "../../../../../proto/generated/authpb.ts";
import type { Answer, Overview } from "../../permissions/directory.ts";
import type { Grant, Verdict } from "../../permissions/verdict.ts";
import { bytesOf, visible } from "../../text.ts";
import type { RequestOf } from "../api.ts";
import { Await } from "../feedback.tsx";
import { useCall } from "../hooks.ts";
import { numberText } from "../keys/counts.ts";
import { RangeText } from "../live/parts.tsx";
import { navigate, usePlace } from "../router.ts";
import { UserText } from "../user-text.tsx";

type Asked = RequestOf<"permissions.may">;

const LEVELS = ["read", "write", "read, write"];
const MOST_REASONS = 20;

export function LevelBadge({ permission: { permType } }: { readonly permission: Permission }) {
  return <span class={`badge ${permType === 0 ? "" : "notice"}`}>{LEVELS[permType] ?? "nothing"}</span>;
}

/** The question is in the address, so that an answer can be passed on as a link. */
export function Question({ overview: { users, self, seesAll, leftOut } }: { readonly overview: Overview }) {
  const { params } = usePlace();
  const { user, key = "" } = params;
  const [action, isPrefix] = [params.action === "write" ? "write" : "read", params.scope === "prefix"] as const;
  const asked = user === undefined ? undefined : { user, action, key: bytesOf(key), isPrefix };
  const loaded = useCall("permissions.may", asked);
  const submit = (event: Event): void => {
    event.preventDefault();
    const fields = Object.fromEntries(new FormData(event.currentTarget as HTMLFormElement));
    navigate("permissions", { ...params, ...(fields as Record<string, string>) });
    loaded.reload();
  };
  const names = [...new Set([...users.map(({ name }) => name), ...(user === undefined ? [] : [user])])];
  const chosen = user ?? (seesAll ? undefined : self);
  return (
    <section class="card stack">
      <h2>May a user read or write a key?</h2>
      <form class="toolbar" onSubmit={submit}>
        <label class="field" for="asked-user">
          User
          {leftOut > 0 || names.length === 0 ? (
            <input id="asked-user" name="user" required defaultValue={chosen} />
          ) : (
            <select id="asked-user" name="user">
              {options(
                names.map((name) => [name, visible(bytesOf(name), 40)]),
                chosen,
              )}
            </select>
          )}
        </label>
        <label class="field">
          Action
          <select name="action">
            {options(
              [
                ["read", "read"],
                ["write", "write"],
              ],
              action,
            )}
          </select>
        </label>
        <label class="field">
          What
          <select name="scope">
            {options(
              [
                ["key", "the key"],
                ["prefix", "the prefix"],
              ],
              params.scope,
            )}
          </select>
        </label>
        <label class="field filter">
          Key or prefix
          <input name="key" class="mono" spellcheck={false} autocapitalize="off" defaultValue={key} />
        </label>
        <button type="submit" class="primary">
          Check
        </button>
      </form>
      <div class="answer" role="status" aria-label="Answer">
        {asked && <Await loaded={loaded}>{(answer) => <AnswerNote asked={asked} answer={answer} />}</Await>}
      </div>
    </section>
  );
}

/** The browser keeps the user's choice, also when the form is rendered again. */
function options(choices: readonly (readonly [value: string, label: string])[], first: string | undefined) {
  return choices.map(([value, label]) => (
    <option key={value} value={value} {...{ defaultSelected: value === first }}>
      {label}
    </option>
  ));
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
  const keys =
    isPrefix && key === "" ? (
      "all keys"
    ) : (
      <>
        {isPrefix ? "all keys with the prefix" : "the key"} <UserText bytes={key} />
      </>
    );
  return (
    <div class={`note ${isAllowed || !areUsersOn ? "ok" : "critical"}`}>
      <p>
        <strong>{isAllowed || !areUsersOn ? "Yes." : "No."}</strong>{" "}
        {!areUsersOn && "Users are off, so every client may. With users on, "}
        <UserText text={user} /> may {isAllowed ? "" : "not "}
        {action} {keys}.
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
  if (isAllowed)
    return (
      <List
        title={needsSeveral ? "These ranges together cover it:" : "Granted by:"}
        items={granting}
        text={grantText}
      />
    );
  return (
    <>
      {granting.length === 0 ? (
        <p>No role of the user grants it.</p>
      ) : (
        <List
          title="The cluster refuses a request for the whole prefix. Not covered:"
          items={gaps}
          text={(gap) => <RangeText range={gap} />}
        />
      )}
      <List title="Covered:" items={granting} text={grantText} />
      <List title={`Not a permission to ${action}:`} items={others} text={grantText} />
    </>
  );
}

function List<Item>({
  title,
  items,
  text,
}: {
  readonly title: string;
  readonly items: readonly Item[];
  readonly text: (item: Item) => ComponentChildren;
}) {
  if (items.length === 0) return null;
  return (
    <>
      <p>{title}</p>
      <ul>
        {items.slice(0, MOST_REASONS).map((item, at) => (
          <li key={at}>{text(item)}</li>
        ))}
        {items.length > MOST_REASONS && <li>and {numberText(items.length - MOST_REASONS)} more</li>}
      </ul>
    </>
  );
}
