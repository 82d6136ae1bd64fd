import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";

export interface Line {
  label: string;
  /** Null leaves a gap. */
  values: (number | null)[];
}

export interface ChartProps {
  title: string;
  time: number[];
  lines: Line[];
  /** What is reserved, or what the node has. */
  limit?: number;
  format: (value: number) => string;
}

// Readable on the light and on the dark background.
const INK = "#7d8a82";
const COLOURS = ["#2f9e77", "#3d84d6", "#d98324", "#b05cc6", "#d1495b", "#2aa6b8", "#9a9422", "#8a7466"];
const HEIGHT = 170;

/** Seconds are shown for a span of minutes, and the day for a longer one. */
function clock(plot: uPlot, second: number): string {
  const time = new Date(second * 1000);
  const span = (plot.scales.x?.max ?? 0) - (plot.scales.x?.min ?? 0);
  if (span < 3600) return time.toTimeString().slice(0, 8);
  return `${time.toDateString().slice(0, 3)} ${time.toTimeString().slice(0, 5)}`;
}

/** The axis starts at zero and includes the limit, so that a small change looks small. */
export default function Chart({ title, time, lines, limit = 0, format }: ChartProps) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(undefined);
  const labels = JSON.stringify(lines.map((line) => line.label));
  useEffect(() => {
    const element = box.current;
    if (!element) return;
    const axis = { stroke: INK, grid: { stroke: `${INK}30`, width: 1 }, ticks: { show: false } };
    const series = (label: string, i: number, all: string[]): uPlot.Series => ({
      label,
      stroke: COLOURS[i % COLOURS.length],
      fill: all.length === 1 ? `${COLOURS[0]}28` : undefined,
      width: 2,
      // A value between two gaps has no line.
      points: {
        show: true,
        size: 5,
        filter: ({ data }, own) => {
          const values = Array.from<number | null | undefined>(data[own] ?? []);
          const has = (at: number) => typeof values[at] === "number";
          return [...values.keys()].filter((at) => has(at) && !has(at - 1) && !has(at + 1));
        },
      },
      value: (_, value) => (value === null ? "–" : format(value)),
    });
    const names = JSON.parse(labels) as string[];
    const own = new uPlot(
      {
        width: element.clientWidth,
        height: HEIGHT,
        padding: [10, 28, 0, 0],
        cursor: { y: false, drag: { x: false } },
        scales: { y: { range: (_, least, most) => [Math.min(0, least), 1.05 * (Math.max(most, limit, 0) || 1)] } },
        axes: [
          { ...axis, space: 90, size: 28, values: (self, ticks) => ticks.map((tick) => clock(self, tick)) },
          {
            ...axis,
            size: 68,
            splits: (_, __, least, most) => [least, (least + most / 1.05) / 2, most / 1.05],
            values: (_, ticks) => ticks.map(format),
          },
        ],
        series: [
          { label: "Time", value: (self, second) => (second ? clock(self, second) : "–") },
          ...names.map(series),
        ],
      },
      [[], ...names.map(() => [])],
      element,
    );
    plot.current = own;
    const observer = new ResizeObserver(() => own.setSize({ width: element.clientWidth, height: HEIGHT }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      own.destroy();
    };
  }, [labels, limit, format]);
  useEffect(() => plot.current?.setData([time, ...lines.map((line) => line.values)]), [time, lines, limit, format]);

  const last = lines.length === 1 ? lines[0]?.values.findLast((value) => value !== null) : undefined;
  const now = last === undefined ? "" : limit ? `${format(last)} of ${format(limit)}` : format(last);
  return (
    <figure>
      <figcaption>
        <strong>{title}</strong> <span class="dim">{now}</span>
      </figcaption>
      <div
        class={lines.length > 1 ? "chart several" : "chart"}
        ref={box}
        role="img"
        aria-label={`${title} over time${now && `, last ${now}`}`}
      />
    </figure>
  );
}
