export const numberText = (count: number): string => count.toLocaleString("en-US");

export const keysText = (count: number): string => `${numberText(count)} ${count === 1 ? "key" : "keys"}`;
