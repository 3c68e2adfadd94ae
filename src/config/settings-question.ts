import type { Question } from "../peer/question.ts";
import { parseAs, shape, text } from "../platform/json-shape.ts";

export interface SettingsAnswer {
  readonly member: string;
  /** See shared-settings.ts. Another release may have other settings. */
  readonly settings: Readonly<Record<string, unknown>>;
  /** The wall clock of the member. */
  readonly now: number;
}

const isAnswer = shape<SettingsAnswer>({ member: text, settings: shape<object>({}), now: Number.isFinite });

/** Members of etcd and of Quorate before 0.4 do not have this route. */
export const SETTINGS: Question<SettingsAnswer> = {
  method: "GET",
  path: "/quorate/settings",
  limits: { maxResponseBytes: 64 << 10 },
  read: ({ body }) => parseAs(isAnswer, body),
  authorOf: ({ member }) => member,
};
