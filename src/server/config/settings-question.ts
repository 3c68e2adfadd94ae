import * as v from "valibot";
import { objectOf, parseAs } from "../../platform/schemas.ts";
import type { Question } from "../peer/question.ts";

export interface SettingsAnswer {
  readonly member: string;
  /** See shared-settings.ts. Another release may have other settings. */
  readonly settings: Readonly<Record<string, unknown>>;
  /** The wall clock of the member. */
  readonly now: number;
}

/** The archive may take over this time and add to it, and the result must still be a date. */
const time = v.pipe(
  v.number(),
  v.minValue(0),
  v.check((ms) => !Number.isNaN(new Date(2 * ms).getTime())),
);
const answerSchema = objectOf<SettingsAnswer>({
  member: v.string(),
  settings: objectOf<object>({}),
  now: time,
});

/** Members of etcd do not have this route. */
export const SETTINGS: Question<SettingsAnswer> = {
  method: "GET",
  path: "/quorate/settings",
  timeoutMs: () => 10_000,
  limits: { maxResponseBytes: 64 << 10 },
  read: ({ body }) => parseAs(answerSchema, body),
  authorOf: ({ member }) => member,
};
