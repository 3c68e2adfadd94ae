import { useState } from "preact/hooks";
import type { ValueChanges, ValuePart } from "../../keys/value-changes.ts";
import { Button } from "../controls.tsx";
import { Await } from "../feedback.tsx";
import { useStream } from "../hooks.ts";
import { UserText } from "../user-text.tsx";
import { Differences } from "../values/differences.tsx";

const SHOWN_BYTES = 80;

interface Props {
  readonly name: string;
  /** The bytes that the import would store. */
  readonly value: string;
  /** Undefined for a new key. */
  readonly changes: ValueChanges | undefined;
}

/** Shows a new value, or each place in which it differs from the value that it replaces. */
export function ImportValue({ name, value, changes }: Props) {
  const [isCompared, setCompared] = useState(false);
  if (changes === undefined) {
    return (
      <>
        <span class="muted"> = </span>
        {value === "" ? <Empty /> : <UserText bytes={value} most={SHOWN_BYTES} />}
      </>
    );
  }
  return (
    <>
      {changes.places.map(([old, wanted], at) => (
        <span key={at} class={changes.places.length > 1 ? "import-place" : ""}>
          <span class="muted">{at === 0 ? " from " : " and from "}</span>
          <Part {...old} />
          <span class="muted"> to </span>
          <Part {...wanted} />
        </span>
      ))}
      {!changes.isComplete && (
        <>
          {" "}
          <span class="badge warning">more differs</span>{" "}
          <Button
            label="Compare the whole values"
            class="link"
            aria-expanded={isCompared}
            onClick={() => setCompared(!isCompared)}
          />
        </>
      )}
      {isCompared && <Comparison {...{ name, value }} />}
    </>
  );
}

const Empty = () => <span class="muted">an empty value</span>;

function Part({ bytes, hasMoreBefore, hasMoreAfter }: ValuePart) {
  if (bytes === "") return <Empty />;
  return (
    <>
      {hasMoreBefore && "…"}
      <UserText bytes={bytes} most={bytes.length} plain />
      {hasMoreAfter && "…"}
    </>
  );
}

function Comparison({ name, value }: Pick<Props, "name" | "value">) {
  return (
    <Await loaded={useStream("values.follow", { key: name })}>
      {({ version }) => <Differences before={version?.value} after={value} format={version?.format ?? "text"} />}
    </Await>
  );
}
