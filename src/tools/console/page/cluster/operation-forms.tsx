import { useState } from "preact/hooks";
import { bytesOf, visible } from "../../../cli/terminal/text.ts";
import type { NewMember } from "../../cluster/new-member.ts";
import type { Operation } from "../../cluster/plans.ts";
import { type ClusterState, type MemberState, nameOf } from "../../cluster/state.ts";
import { Select, TextField } from "../controls.tsx";
import { OperationDialog } from "./operation-dialog.tsx";

/** What the user has chosen. For "add", the member is one that has not started. */
export interface Choice {
  readonly kind: Operation["kind"];
  readonly member?: Pick<MemberState, "id" | "name"> & Partial<MemberState>;
}

interface Props extends Choice {
  readonly state: ClusterState;
  readonly onClose: () => void;
  readonly choose: (choice: Choice) => void;
}

const PROGRAMS = { quorate: "Quorate", etcd: "etcd" };

export const labelOf = (member: Pick<MemberState, "id" | "name">): string => visible(bytesOf(nameOf(member)), 60);

export function OperationForm(props: Props) {
  const { kind, member = { id: "", name: "" }, onClose } = props;
  const name = labelOf(member);
  const ask = (operation: Operation, title: string, action: string) => (
    <OperationDialog {...{ operation, title, action, onClose }} danger={kind === "remove"} />
  );
  switch (kind) {
    case "add":
    case "replace":
      return <NewMemberForm {...props} />;
    case "compact":
      return <CompactForm {...props} />;
    case "backup":
      return <BackupForm {...props} />;
    case "promote":
      return ask({ kind, member: member.id }, `Promote ${name}`, "Promote");
    case "remove":
      return ask({ kind, member: member.id }, `Remove ${name}`, "Remove");
    case "lead":
      return ask({ kind, member: member.id }, `Make ${name} the leader`, "Move the leader");
    case "defragment":
      return ask({ kind }, "Defragment", "Defragment");
    case "disarm":
      return ask({ kind }, "Disarm the alarms", "Disarm");
  }
}

function NewMemberForm({ kind, member, state, onClose, choose }: Props) {
  // By default, the new member gets the name and the addresses of a member that does not run.
  const heir = member?.isReachable === false ? member : undefined;
  const [added, setAdded] = useState<NewMember>({
    name: heir?.name ?? "",
    peerUrl: heir?.peerUrls?.[0] ?? "",
    clientUrl: heir?.clientUrls?.[0] ?? "",
    dataDir: "",
    program: member?.program ?? state.members.find(({ program }) => program)?.program ?? "quorate",
  });
  const scheme = (urls: readonly string[] = []): string => (urls[0]?.startsWith("https") ? "https" : "http");
  const setter = (key: keyof NewMember) => (text: string) => setAdded((last) => ({ ...last, [key]: text }));
  const field = (key: keyof NewMember, label: string, placeholder: string) => (
    <TextField caption={label} value={added[key]} placeholder={placeholder} maxLength={1_000} onText={setter(key)} />
  );
  const old = kind === "replace" ? member : undefined;
  const operation: Operation = old ? { kind: "replace", member: old.id, added } : { kind: "add", added };
  return (
    <OperationDialog
      title={old ? `Replace ${labelOf(old)}` : "Add a member"}
      action={old ? "Replace" : member ? "Continue" : "Add as a learner"}
      danger={old !== undefined}
      operation={added.name && added.peerUrl && added.clientUrl ? operation : undefined}
      onClose={onClose}
      onPromote={(id) => choose({ kind: "promote", member: { id, name: added.name } })}
    >
      <div class="fields">
        {field("name", "Name of the new member", "")}
        <Select label="Program" options={Object.entries(PROGRAMS)} value={added.program} onChoice={setter("program")} />
        {field("peerUrl", "Peer URL", `${scheme(state.members[0]?.peerUrls)}://10.0.0.4:2380`)}
        {field("clientUrl", "Client URL", `${scheme(state.members[0]?.clientUrls)}://10.0.0.4:2379`)}
      </div>
      {field("dataDir", "Data directory (optional)", `/var/lib/${added.program}`)}
    </OperationDialog>
  );
}

function CompactForm({ state, onClose }: Props) {
  const [text, setText] = useState(String(state.revision ?? ""));
  const operation = /^\d{1,15}$/.test(text) ? ({ kind: "compact", revision: Number(text) } as const) : undefined;
  return (
    <OperationDialog title="Compact the history" action="Delete the history" danger {...{ operation, onClose }}>
      <TextField
        caption="Oldest revision to keep, as a whole number"
        inputMode="numeric"
        value={text}
        onText={setText}
      />
    </OperationDialog>
  );
}

function BackupForm({ state, onClose }: Props) {
  const sources = state.members.filter((member) => member.role !== "learner");
  const rank = ({ isLeader, isReachable, applied = 0 }: MemberState): number =>
    isLeader ? Number.MAX_SAFE_INTEGER : isReachable ? applied : -1;
  const [member, setMember] = useState(sources.toSorted((a, b) => rank(b) - rank(a))[0]?.id ?? "");
  const [isOwnState, setOwnState] = useState(false);
  const operation = member === "" ? undefined : ({ kind: "backup", member, isOwnState } as const);
  const options = sources.map((source) => [source.id, labelOf(source)] as const);
  return (
    <OperationDialog title="Back up" action="Download the backup" {...{ operation, onClose }}>
      <Select label="From the member" options={options} value={member} onChoice={setMember} />
      <label>
        <input type="checkbox" checked={isOwnState} onChange={() => setOwnState(!isOwnState)} /> Accept an outdated
        state, to rescue the data of a member without a quorum
      </label>
    </OperationDialog>
  );
}
