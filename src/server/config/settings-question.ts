import { type Check, parseAs, shape, text } from "../../platform/json-shape.ts";
import type { Question } from "../peer/question.ts";

export interface SettingsAnswer {
  readonly member: string;
  /** See shared-settings.ts. Another release may have other settings. */
  readonly settings: Readonly<Record<string, unknown>>;
  /** The wall clock of the member. */
  readonly now: number;
}

/** The archive may take over this time and add to it, and the result must still be a date. */
const time: Check = (value) => typeof value === "number" && value >= 0 && !Number.isNaN(new Date(2 * value).getTime());
const isAnswer = shape<SettingsAnswer>({
  member: text,
  settings: shape<object>({}),
  now: time,
});

/** Members of etcd do not have this route. */
export const SETTINGS: Question<SettingsAnswer> = {
  method: "GET",
  path: "/quorate/settings",
  timeoutMs: () => 10_000,
  limits: { maxResponseBytes: 64 << 10 },
  read: ({ body }) => parseAs(isAnswer, body),
  authorOf: ({ member }) => member,
};
