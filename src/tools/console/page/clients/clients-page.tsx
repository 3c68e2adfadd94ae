import "./clients.css";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { ALL_KEYS } from "../../../../api/usage.ts";
import { clientLabel, NUMBER_COLUMNS, OTHERS } from "../../../cli/usage/cells.ts";
import { type ClientLine, ORDERS, type Order, type UsageLine } from "../../../cli/usage/summary.ts";
import { Button, Select } from "../controls.tsx";
import { Await } from "../feedback.tsx";
import { useCall } from "../hooks.ts";
import { href, setParams, usePlace } from "../router.ts";
import { type Column, Table } from "../table.tsx";
import { UserText } from "../user-text.tsx";

const EVERY_MS = 2_000;
const ORDER_NAMES = Object.keys(ORDERS) as Order[];

export function ClientsPage() {
  const { params } = usePlace();
  const order = ORDER_NAMES.find((name) => name === params.sort) ?? "load";
  const live = useCall("clients.usage", { order }, { everyMs: EVERY_MS });
  const [paused, setPaused] = useState<typeof live.value>();
  const sort = (name: Order): void => {
    setPaused(undefined);
    setParams({ sort: name });
  };
  return (
    <div class="stack clients">
      <div class="row">
        <Select
          inline
          label="Sort by"
          options={ORDER_NAMES.map((name) => [name, name])}
          value={order}
          onChoice={sort}
        />
        <Button
          label="Pause"
          aria-pressed={paused !== undefined}
          onClick={() => setPaused(paused ? undefined : live.value)}
        />
        <span class="muted">The last 5 to 10 seconds. A row includes the indented rows below it.</span>
      </div>
      <Await loaded={{ ...live, value: paused ?? live.value }}>
        {({ clients, prefixes, missing, isCounted }) => (
          <>
            {missing.map(({ member, reason }) => (
              <p key={member} class="note warning">
                The clients of <UserText text={member} prose /> are missing: <UserText text={reason} prose />
              </p>
            ))}
            {isCounted && <Tables clients={clients} prefixes={prefixes} />}
          </>
        )}
      </Await>
    </div>
  );
}

function Tables({ clients, prefixes }: { clients: readonly ClientLine[]; prefixes: readonly UsageLine[] }) {
  return (
    <>
      <section class="card stack">
        <h2>By client</h2>
        <Table
          label="Clients"
          columns={CLIENT_COLUMNS}
          rows={clients}
          keyOf={({ name, address, member }) => JSON.stringify([name, address, member])}
          empty="No client has made a request."
        />
      </section>
      <section class="card stack">
        <h2>By key prefix</h2>
        <Table
          label="Prefixes"
          columns={PREFIX_COLUMNS}
          rows={prefixes}
          keyOf={({ prefix }) => prefix}
          empty="No request has named a key."
        />
      </section>
      <p class="muted">
        Time adds up the durations of calls. Delay is the part in which writes have waited for their turn. Load combines
        time, bytes and requests. A busy member estimates the numbers of prefixes from a sample.
      </p>
    </>
  );
}

function Label({ line: { depth, share }, children }: { line: UsageLine; children: ComponentChildren }) {
  return (
    <div class="usage-label" style={{ "--depth": depth, "--share": share }}>
      {children}
    </div>
  );
}

const NUMBERS = NUMBER_COLUMNS.map(([title, cell]) => ({ title, cell, numeric: true }));

const CLIENT_COLUMNS: readonly Column<ClientLine>[] = [
  {
    title: "Client",
    cell: (line) => (
      <Label line={line}>
        <UserText bytes={clientLabel(line)} />{" "}
        {line.member !== "" && (
          <span class="muted">
            to <UserText text={line.member} prose />
          </span>
        )}
      </Label>
    ),
  },
  ...NUMBERS,
  {
    title: "Typical call",
    cell: ({ method, prefix }) => (
      <>
        {method} <UserText bytes={prefix} />
      </>
    ),
  },
];

const PREFIX_COLUMNS: readonly Column<UsageLine>[] = [
  {
    title: "Prefix",
    cell: (line) => (
      <Label line={line}>
        {line.prefix === "" ? (
          OTHERS
        ) : (
          <a href={href("keys", line.prefix === ALL_KEYS ? {} : { prefix: line.prefix })}>
            <UserText bytes={line.prefix} plain />
          </a>
        )}
      </Label>
    ),
  },
  ...NUMBERS,
  { title: "Typical call", cell: ({ method }) => method },
];
