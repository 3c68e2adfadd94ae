import "./keys.css";
import { useEffect, useState } from "preact/hooks";
import type { PrefixLimit } from "../../../cli/key-space/prefix-limits.ts";
import type { PrefixSize } from "../../../cli/key-space/prefix-sizes.ts";
import type { SpaceReport } from "../../../cli/key-space/space.ts";
import { numberText } from "../../../cli/terminal/count-text.ts";
import { limitText, UNKNOWN_LIMITS } from "../../../cli/terminal/limit-text.ts";
import { sizeText } from "../../../cli/terminal/size-text.ts";
import { bytesOf } from "../../../cli/terminal/text.ts";
import { announce } from "../announce.tsx";
import { call, items } from "../api.ts";
import { Button } from "../controls.tsx";
import { JobStatus } from "../feedback.tsx";
import { useJob, type Work } from "../hooks.ts";
import { href } from "../router.ts";
import { type Column, Table } from "../table.tsx";
import { UserText } from "../user-text.tsx";
import { useSeparator } from "./separator.ts";

/** Which prefixes use the space, history included. */
export function LargestPrefixes() {
  const job = useJob();
  const [separator] = useSeparator();
  const [report, setReport] = useState<SpaceReport>();
  const measure =
    (isAsked: boolean): Work =>
    async (signal, show) => {
      if (!isAsked && !(await call("keys.isSmall", {}, signal))) return;
      for await (const step of items("keys.space", { prefix: "", separator: bytesOf(separator) }, signal)) {
        if ("rows" in step) setReport(step);
        else show({ ...step, label: `Reading ${numberText(step.total)} ${step.unit}` });
      }
      if (isAsked) announce("The prefixes are measured.", { quiet: true });
    };
  useEffect(() => void job.run(measure(false)), []);
  return (
    <section class="card stack" aria-label="Largest prefixes">
      <h2>Largest prefixes</h2>
      {report && (
        <Table
          label="Largest prefixes"
          columns={columnsOf(report)}
          rows={report.rows.filter((row) => bytesIn(row) > 0)}
          keyOf={({ prefix }) => prefix}
          empty="There are no keys and no history."
        />
      )}
      {report?.quotas !== undefined && report.quotas.length > 0 && (
        <Table
          label="Quotas"
          columns={QUOTA_COLUMNS}
          rows={report.quotas}
          keyOf={({ prefix, unit }) => `${unit} ${prefix}`}
          empty=""
        />
      )}
      <JobStatus job={job} />
      <div class="row" hidden={job.isRunning}>
        <p class="muted grow">
          {report === undefined
            ? "Measuring reads every value and its history, with pauses for other clients."
            : `At revision ${report.revision}. A compaction frees the history, which begins at ${report.oldestRevision}.`}
          {report?.isRestricted && " Only the keys that you may read are counted."}
          {report !== undefined && report.quotas === undefined && ` ${UNKNOWN_LIMITS}`}
        </p>
        <Button label={report === undefined ? "Measure" : "Measure again"} onClick={() => job.run(measure(true))} />
      </div>
    </section>
  );
}

const QUOTA_COLUMNS: Column<PrefixLimit>[] = [
  {
    title: "Prefix with a quota",
    cell: ({ prefix }) => (
      <a class="prefix-name" href={href("keys", { prefix })}>
        {prefix === "" ? "All keys" : <UserText bytes={prefix} most={120} plain />}
      </a>
    ),
  },
  { title: "Use and limit", numeric: true, cell: limitText },
];

const bytesIn = (row: PrefixSize | undefined): number => (row ? row.currentBytes + row.historyBytes : 0);

function columnsOf({ rows }: SpaceReport): Column<PrefixSize>[] {
  const width = (bytes: number) => ({ width: `${(100 * bytes) / bytesIn(rows[0])}%` });
  return [
    {
      title: "Prefix or key",
      cell: ({ prefix, isKey, depth }) => (
        <a class="prefix-name" style={{ "--level": depth }} href={href("keys", isKey ? { key: prefix } : { prefix })}>
          {prefix === "" ? "All keys" : <UserText bytes={prefix} most={120} plain />}
        </a>
      ),
    },
    {
      title: "Share",
      cell: (row) => (
        <div class="share" role="img" aria-label={`${Math.round((100 * bytesIn(row)) / bytesIn(rows[0]))} %`}>
          <span style={width(row.currentBytes)} />
          <span style={width(row.historyBytes)} />
        </div>
      ),
    },
    { title: "Total", numeric: true, cell: (row) => <strong>{sizeText(bytesIn(row))}</strong> },
    { title: "History", numeric: true, cell: (row) => <span class="history-size">{sizeText(row.historyBytes)}</span> },
    { title: "Keys", numeric: true, cell: (row) => numberText(row.keys) },
  ];
}
