import "./permissions.css";
import { useState } from "preact/hooks";
import type { Permission } from "../../../../../proto/generated/authpb.ts";
import { numberText } from "../../../cli/terminal/count-text.ts";
import { bytesOf } from "../../../cli/terminal/text.ts";
import type { Overview } from "../../permissions/directory.ts";
import { Button } from "../controls.tsx";
import { Await } from "../feedback.tsx";
import { useCall } from "../hooks.ts";
import { RangeText } from "../key-text.tsx";
import { Filter, Pager } from "../lists.tsx";
import { numberIn, usePlace } from "../router.ts";
import { type Column, Table } from "../table.tsx";
import { UserText } from "../user-text.tsx";
import { AccessCheck, LEVELS } from "./access-check.tsx";

/** A user with one of its roles. Users without roles and roles without users have a row too. */
interface Row {
  readonly user: string | undefined;
  readonly role: string | undefined;
  /** Undefined if the role was not read. */
  readonly permissions: readonly Permission[] | undefined;
}

const PAGE_ROWS = 50;
const MOST_RANGES = 20;

export function PermissionsPage() {
  const loaded = useCall("permissions.overview", {});
  const [round, setRound] = useState(0);
  const readAgain = (): void => {
    setRound(round + 1);
    loaded.reload();
  };
  // After an error, the last overview may no longer be true.
  return (
    <Await loaded={loaded.error === undefined ? loaded : { ...loaded, value: undefined }}>
      {(overview) => (
        <div class="stack permissions">
          <Limits overview={overview} />
          <AccessCheck overview={overview} round={round} onDoubt={loaded.reload} />
          <Grants overview={overview} reload={readAgain} />
        </div>
      )}
    </Await>
  );
}

function Limits({ overview: { areUsersOn, seesAll, leftOut, self = "" } }: { readonly overview: Overview }) {
  return (
    <>
      {!areUsersOn && (
        <p class="note warning">
          <strong>Authentication is disabled.</strong> Every client may read and write every key. The permissions on
          this page apply after <code>quorate auth enable</code>.
        </p>
      )}
      {!seesAll && (
        <p class="note notice">
          The cluster tells the user <UserText text={self} /> only about its own roles. To see all users, start the
          console as a user with the role root.
        </p>
      )}
      {leftOut > 0 && (
        <p class="note notice">
          The table lacks {numberText(leftOut)} users and roles, because there are too many. The question works for all
          users.
        </p>
      )}
    </>
  );
}

function rowsOf({ users, roles }: Overview): Row[] {
  const permissionsOf = new Map(roles.map(({ name, permissions }) => [name, permissions]));
  const held = new Set(users.flatMap((user) => user.roles));
  return [
    ...users.flatMap(({ name: user, roles: own }): Row[] =>
      own.length === 0
        ? [{ user, role: undefined, permissions: [] }]
        : own.map((role) => ({ user, role, permissions: permissionsOf.get(role) })),
    ),
    ...roles
      .filter(({ name }) => !held.has(name))
      .map(({ name, permissions }) => ({ user: undefined, role: name, permissions })),
  ];
}

function Grants({ overview, reload }: { readonly overview: Overview; readonly reload: () => void }) {
  const { params } = usePlace();
  const { text = "" } = params;
  const bytes = bytesOf(text);
  const hasText = ({ key }: Permission): boolean => key.includes(bytes);
  const rows = rowsOf(overview).filter(
    ({ user, role, permissions }) => user?.includes(text) || role?.includes(text) || permissions?.some(hasText),
  );
  const offset = numberIn(params.offset) < rows.length ? numberIn(params.offset) : 0;
  const none = (what: string) => <span class="muted">{what}</span>;
  const columns: readonly Column<Row>[] = [
    {
      title: "User",
      cell: ({ user }) =>
        user === undefined ? (
          none(overview.leftOut > 0 ? "none of these" : "no user")
        ) : (
          <>
            <UserText text={user} /> {overview.areUsersOn && user === overview.self && <span class="badge">you</span>}
          </>
        ),
    },
    { title: "Role", cell: ({ role }) => (role === undefined ? none("no role") : <UserText text={role} />) },
    {
      title: "May",
      cell: ({ permissions }) => {
        if (!permissions?.length) return none(permissions === undefined ? "not read" : "nothing");
        const sorted = permissions.toSorted((a, b) => Number(hasText(b)) - Number(hasText(a)));
        return (
          <>
            {sorted.slice(0, MOST_RANGES).map((permission, at) => (
              <p key={at} class="range">
                <span class={permission.permType === 0 ? "badge" : "badge notice"}>
                  {LEVELS[permission.permType] ?? "nothing"}
                </span>{" "}
                <span>
                  <RangeText range={permission} />
                </span>
              </p>
            ))}
            {sorted.length > MOST_RANGES &&
              none(`and ${numberText(sorted.length - MOST_RANGES)} more ranges, which the filter finds`)}
          </>
        );
      },
    },
  ];
  return (
    <section class="card stack">
      <h2>Users, roles and ranges</h2>
      <div class="row toolbar">
        <Filter label="User, role or range contains" name="text" />
        <Button label="Read again" onClick={reload} />
      </div>
      <Table
        label="Users, roles and ranges"
        columns={columns}
        rows={rows.slice(offset, offset + PAGE_ROWS)}
        keyOf={({ user, role }) => JSON.stringify([user, role])}
        empty={text ? "Nothing matches." : "This cluster has no users and no roles."}
      />
      <Pager offset={offset} pageSize={PAGE_ROWS} total={rows.length} />
    </section>
  );
}
