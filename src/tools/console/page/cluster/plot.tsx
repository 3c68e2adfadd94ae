import "uplot/dist/uPlot.min.css";
import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { clockText } from "../clock.ts";
import { UserText } from "../user-text.tsx";

const HEIGHT = 170;
/** A variable of cluster.css. */
const colorOf = (line: number): string => `--line-${line % 5}`;
/** Lines differ in more than their colour. */
const dashOf = (line: number) => [[], [7, 3], [2, 3]][line % 3] as number[];

export interface Line {
  readonly name: string;
  /** One for each time. Null is a gap. */
  readonly values: readonly (number | null)[];
}

interface Props {
  readonly title: string;
  /** In seconds. */
  readonly times: readonly number[];
  readonly lines: readonly Line[];
  readonly format: (value: number) => string;
}

export const secondText = (seconds: number, withSeconds = true): string => clockText(seconds * 1_000, withSeconds);

/** The table below the plot is its legend, and says the same to screen readers. */
export function Plot({ title, times, lines, format }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const [pointed, setPointed] = useState<number | null>(null);
  const data = [times, ...lines.map(({ values }) => values)] as uPlot.AlignedData;
  useEffect(() => {
    const element = box.current as HTMLElement;
    const color = (name: string) => (): string => getComputedStyle(element).getPropertyValue(name);
    const axis = {
      stroke: color("--muted"),
      grid: { stroke: color("--border"), width: 1 },
      ticks: { show: false },
      font: "11px system-ui, sans-serif",
    };
    const options: uPlot.Options = {
      width: element.clientWidth,
      height: HEIGHT,
      legend: { show: false },
      cursor: { y: false, drag: { x: false, y: false }, points: { show: false } },
      scales: { y: { range: (_plot, _least, most) => [0, most > 0 ? most * 1.1 : 1] } },
      axes: [
        {
          ...axis,
          size: 24,
          space: 80,
          values: (_plot, ticks, _axis, _space, step) => ticks.map((tick) => secondText(tick, step < 60)),
        },
        { ...axis, size: 60, values: (_plot, ticks) => ticks.map(format) },
      ],
      series: [
        {},
        ...lines.map((_line, at) => ({
          stroke: color(colorOf(at)),
          width: 1.5,
          dash: dashOf(at),
          // A value between two gaps has no line.
          points: { show: false, size: 4, fill: color(colorOf(at)), filter: lonePoints },
        })),
      ],
      hooks: { setCursor: [({ cursor }) => setPointed(cursor.idx ?? null)] },
    };
    const made = new uPlot(options, data, element);
    plot.current = made;
    const sizes = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height: HEIGHT }));
    sizes.observe(element);
    const theme = matchMedia("(prefers-color-scheme: dark)");
    const redraw = (): void => made.redraw();
    theme.addEventListener("change", redraw);
    return () => {
      theme.removeEventListener("change", redraw);
      sizes.disconnect();
      made.destroy();
    };
  }, [lines.length]);
  useEffect(() => plot.current?.setData(data), [times]);
  const shown = pointed ?? times.length - 1;
  const cell = (value: number | null | undefined) => <td>{typeof value === "number" ? format(value) : "none"}</td>;
  return (
    <figure class="plot">
      <figcaption>{title}</figcaption>
      <div ref={box} aria-hidden="true" />
      <table aria-label={title}>
        <thead>
          <tr>
            <td />
            <th scope="col">{pointed === null ? "Now" : secondText(times[shown] ?? 0)}</th>
            <th scope="col">Median</th>
            <th scope="col">Highest</th>
          </tr>
        </thead>
        <tbody>
          {lines.map(({ name, values }, at) => {
            const sorted = values.filter((value) => value !== null).sort((a, b) => a - b);
            return (
              <tr key={at}>
                <th scope="row">
                  <svg width="20" height="8" aria-hidden="true" style={{ stroke: `var(${colorOf(at)})` }}>
                    <path d="M0 4h20" stroke-width="2" stroke-dasharray={dashOf(at).join() || "none"} />
                  </svg>
                  <UserText prose text={name} most={60} plain />
                </th>
                {cell(values[shown])}
                {cell(sorted[sorted.length >> 1])}
                {cell(sorted.at(-1))}
              </tr>
            );
          })}
        </tbody>
      </table>
    </figure>
  );
}

function lonePoints({ data }: uPlot, series: number): number[] {
  const has = (at: number): boolean => typeof data[series]?.[at] === "number";
  return [...data[0].keys()].filter((at) => has(at) && !has(at - 1) && !has(at + 1));
}
