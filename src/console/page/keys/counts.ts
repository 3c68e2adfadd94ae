import { counted } from "../../../doctor/wording.ts";
export const numberText = (count: number): string => count.toLocaleString("en-US");

export const keysText = (count: number): string => counted(count, "key");
