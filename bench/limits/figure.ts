/** A measured value, and the largest one that is acceptable. */
export interface Figure {
  readonly name: string;
  readonly value: number | undefined;
  readonly limit: number;
  readonly unit: "ms" | "%" | "times";
}

export type Figures = AsyncGenerator<Figure>;

export function inMs(name: string, value: number | undefined, limit: number): Figure {
  return { name, value, limit, unit: "ms" };
}

export async function durationMs(work: () => unknown): Promise<number> {
  const startedAt = performance.now();
  await work();
  return performance.now() - startedAt;
}
