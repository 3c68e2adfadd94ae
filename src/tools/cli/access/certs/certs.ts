import type { Run } from "../../command.ts";
import { checkedUsage } from "../../failure.ts";
import { Authority } from "./authority.ts";
import { Folder } from "./folder.ts";
import { addSettings } from "./member-settings.ts";
import { parseRequest, type Request } from "./request.ts";
import { refuseStaleBundles, rotate } from "./rotation.ts";
import { addHolder, issueAll, storedSubjects } from "./subjects.ts";

export const certs: Run = async (invocation) => {
  const request = checkedUsage(() => parseRequest(invocation));
  const { out, wallTime } = invocation.deps;
  const folder = new Folder(request.dir);
  const report = prepare(folder, request, Date.parse(wallTime()));
  folder.save();
  out(`${report.join("\n")}\n`);
  return 0;
};

/** Collects the changes in `folder`, and returns the lines that describe them. */
function prepare(folder: Folder, request: Request, now: number): string[] {
  const { holders, renews, step, days } = request;
  const authorities = Authority.open(folder, now);
  if (step !== undefined) return rotate(step, folder, authorities, days);
  const subjects = renews
    ? storedSubjects(folder, authorities)
    : holders.map((holder) => addHolder(folder, holder, authorities));
  refuseStaleBundles(folder, authorities, subjects);
  return [...issueAll(folder, subjects, authorities, days), ...addSettings(folder, request)];
}
