/**
 * Finds the command in a request. The commands are defined in the other files of this directory. Each also has a field in
 * InternalRaftRequest (proto/etcdserverpb.proto).
 */
import type { InternalRaftRequest } from "../../../../proto/generated/etcdserverpb.ts";
import type { Command, CommandDefinition, CommandDefinitions, CommandName } from "../command.ts";
import { authCommands } from "./auth.ts";
import { alarmCommands, clusterCommands } from "./cluster.ts";
import { keyCommands } from "./keys.ts";
import { leaseCommands } from "./leases.ts";

/** Every command that this version can apply. If a request has several, the first in this order counts, as in etcd. */
const definitions: CommandDefinitions = {
  ...clusterCommands,
  ...keyCommands,
  ...leaseCommands,
  ...alarmCommands,
  ...authCommands,
};

export interface KnownCommand {
  readonly name: CommandName;
  readonly place: number;
  readonly definition: CommandDefinition<unknown>;
}

const byName: ReadonlyMap<string, KnownCommand> = new Map(
  Object.entries(definitions).map(([name, definition], place) => [
    name,
    { name: name as CommandName, place, definition: definition as CommandDefinition<unknown> },
  ]),
);

/** The command in a request. Undefined if this version does not know it. */
export function commandIn(request: InternalRaftRequest): KnownCommand | undefined {
  let first: KnownCommand | undefined;
  for (const field in request) {
    const command = byName.get(field);
    if (command === undefined || request[command.name] === undefined) continue;
    if (first === undefined || command.place < first.place) first = command;
  }
  return first;
}

/** The bytes that a request may add to the state store, as the quota counts them. */
export function quotaBytes(request: Command): number {
  const command = commandIn(request);
  return command?.definition.cost?.quotaBytes(request[command.name]) ?? 0;
}

/** The bytes that a request may add to the V8 heap of each member, whatever the size of its values. */
export function heapBytes(request: Command): number {
  const command = commandIn(request);
  return command?.definition.cost?.heapBytes(request[command.name]) ?? 0;
}
