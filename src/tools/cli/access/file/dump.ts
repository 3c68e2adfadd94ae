/** `quorate auth dump`: the roles and users as YAML. */
import type { Permission } from "../../../../../proto/generated/authpb.ts";
import type { Action } from "../../connection/on-cluster.ts";
import { CommandFailure, Exit, refuseArguments } from "../../failure.ts";
import { mapKeyText, oneLineText } from "../../key-files/yaml-export.ts";
import { bytesOf } from "../../terminal/text.ts";
import { byRange, LEVELS, type Policy, ROOT, rangeFields, readPolicy } from "./policy.ts";

export const dump: Action = async ({ args, session, printer, deps }) => {
  refuseArguments(args);
  if (printer.format !== "simple")
    throw new CommandFailure(Exit.badFeature, `${printer.format} not supported as output format`, "Use yaml.");
  deps.out(policyText(await readPolicy(await session.connection)));
};

export function policyText({ roles, users }: Policy): string {
  const roleTexts = [...roles]
    .filter(([name]) => name !== ROOT)
    .map(([name, permissions]) => mapKeyText(bytesOf(name), "  ") + block(permissionTexts(permissions), "[]"));
  const userTexts = [...users].map(([name, held]) => {
    const items = held.map((role) => `      - ${oneLineText(bytesOf(role))}`);
    return `${mapKeyText(bytesOf(name), "  ")}\n    roles:${block(items, "[]")}`;
  });
  return `roles:${block(roleTexts, "{}")}\nusers:${block(userTexts, "{}")}\n`;
}

const block = (items: readonly string[], empty: string): string =>
  items.length === 0 ? ` ${empty}` : `\n${items.join("\n")}`;

/** The cluster's order of ranges with the same start depends on the order of the grants, so this sorts them. */
const permissionTexts = (permissions: readonly Permission[]): string[] =>
  [...byRange(permissions).values()]
    .sort((a, b) => ((a.key === b.key ? a.rangeEnd < b.rangeEnd : a.key < b.key) ? -1 : 1))
    .map((each) => [`    - allow: ${LEVELS[each.permType]}`, ...rangeFields(each)].join("\n      "));
