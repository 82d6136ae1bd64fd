import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";

export interface ChartProps {
  title: string;
  time: number[];
  values: number[];
  /** What is reserved, or what the node has. */
  limit: number;
  format: (value: number) => string;
}

// Readable on the light and on the dark background.
const INK = "#7d8a82";
const LINE = "#2f9e77";
const HEIGHT = 170;

/** The axis starts at zero and includes the limit, so that a small change looks small. */
export default function Chart({ title, time, values, limit, format }: ChartProps) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>();
  useEffect(() => {
    const element = box.current;
    if (!element) return;
    const axis = { stroke: INK, grid: { stroke: `${INK}30`, width: 1 }, ticks: { show: false } };
    const clock = (second: number) => new Date(second * 1000).toTimeString().slice(0, 8);
    const own = new uPlot(
      {
        width: element.clientWidth,
        height: HEIGHT,
        padding: [10, 28, 0, 0],
        cursor: { y: false, drag: { x: false } },
        scales: { y: { range: (_, __, most) => [0, 1.05 * Math.max(most, limit, 1)] } },
        axes: [
          { ...axis, space: 90, size: 28, values: (_, ticks) => ticks.map(clock) },
          {
            ...axis,
            size: 68,
            splits: (_, __, ___, most) => [0, 0.5, 1].map((share) => (share * most) / 1.05),
            values: (_, ticks) => ticks.map(format),
          },
        ],
        series: [
          { label: "Time", value: (_, second) => (second ? clock(second) : "–") },
          {
            label: "Used",
            stroke: LINE,
            fill: `${LINE}28`,
            width: 2,
            points: { show: false },
            value: (_, value) => (value === null ? "–" : format(value)),
          },
        ],
      },
      [[], []],
      element,
    );
    plot.current = own;
    const observer = new ResizeObserver(() => own.setSize({ width: element.clientWidth, height: HEIGHT }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      own.destroy();
    };
  }, [limit, format]);
  useEffect(() => plot.current?.setData([time, values]), [time, values, limit, format]);
  const now = `${format(values.at(-1) ?? 0)} of ${format(limit)}`;
  return (
    <figure>
      <figcaption>
        <strong>{title}</strong> <span class="dim">{now}</span>
      </figcaption>
      <div class="chart" ref={box} role="img" aria-label={`${title} over the last minutes, now ${now}`} />
    </figure>
  );
}
