import type { Codec } from "../../../../proto/codec.ts";
import { jsonFields } from "../../../../proto/generated/json-fields.ts";
import { Event, KeyValue } from "../../../../proto/generated/mvccpb.ts";
import type { JsonField } from "../../../../proto/json-field.ts";
import { must } from "../../../../raft/assert.ts";

export type Message = Readonly<Record<string, unknown>>;

/** The codecs of messages that are kept as bytes. */
export const encodedMessages: Readonly<Record<string, Codec<unknown>>> = {
  "mvccpb.KeyValue": KeyValue as Codec<unknown>,
  "mvccpb.Event": Event as Codec<unknown>,
};

export function fieldsOf(name: string): readonly JsonField[] {
  return must(jsonFields[name], `the message ${name} has no JSON form`);
}
