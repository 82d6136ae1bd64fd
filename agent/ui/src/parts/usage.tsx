import { api, withQuery } from "../api/http";
import { useLive } from "../api/live";
import type { History } from "../api/types";
import { bytes, compact, groupBy, megahertz, MIB } from "../format";
import { useParameter } from "../router";
import { Choice, Loaded } from "./basics";
import type { ChartProps } from "./chart";
import { lazy } from "./lazy";

const Chart = lazy<ChartProps>(() => import("./chart"));

const KINDS = {
  published: { title: "", format: compact },
  celsius: { title: "Highest temperature", format: (value: number) => `${Math.round(value)} °C` },
  watts: { title: "Power", format: (value: number) => `${Math.round(value)} W` },
  fan_percent: { title: "Fan duty", format: (value: number) => `${Math.round(value)} %` },
  cpu: { title: "CPU", format: megahertz },
  memory: { title: "Memory", format: bytes },
};

interface Series {
  Kind: keyof typeof KINDS;
  /** A card's address, or a published number's name with its labels. */
  Name: string;
  AllocName: string;
  Task: string;
  Values: (number | null)[];
}
interface Week {
  Start: number;
  Step: number;
  Series: Series[];
}

interface Props {
  /** The last minutes. */
  history?: History;
  /** The route of the week, and the task whose series are shown. Without a task, all are. */
  week: string;
  task?: string;
  mhz: number;
  memoryMib: number;
}

const HOURS: Record<string, number> = { "10 minutes": 0, "24 hours": 24, "7 days": 168 };
/** A node adds a value every ten minutes, and may pay for each byte of its answer. */
const WEEK_POLL_MS = 600_000;

const titleOf = ({ Kind, Name }: Series) => KINDS[Kind].title || Name.replace(/\{.*/s, "");

function labelOf({ Kind, Name, AllocName, Task }: Series): string {
  if (Kind !== "published") return Name || "Used";
  return `${AllocName.replace(/\[0\]$/, "")} ${Task} ${/\{(.*)\}/s.exec(Name)?.[1] ?? ""}`;
}

function WeekCharts({ week, task, mhz, memoryMib }: Omit<Props, "week"> & { week: Week }) {
  const order = Object.keys(KINDS);
  const shown = week.Series.filter((one) => order.includes(one.Kind) && (!task || one.Task === task));
  shown.sort((a, b) => order.indexOf(a.Kind) - order.indexOf(b.Kind));
  if (shown.length === 0) return <p class="dim">The node has no values for this time.</p>;

  const limits: Record<string, number> = { cpu: mhz, memory: memoryMib * MIB };
  return (
    <div class="columns">
      {[...groupBy(shown, (one) => `${one.Kind} ${titleOf(one)}`)].map(([key, all]) => {
        const first = all[0] as Series;
        return (
          <Chart
            key={key}
            title={titleOf(first)}
            time={first.Values.map((_, step) => week.Start + step * week.Step)}
            lines={all.map((one) => ({ label: labelOf(one), values: one.Values }))}
            limit={limits[first.Kind]}
            format={KINDS[first.Kind].format}
          />
        );
      })}
    </div>
  );
}

function RecentCharts({ history, mhz, memoryMib }: Props) {
  if (!history || history.Time.length < 2) return <p class="dim">Charts appear when the node has taken two samples.</p>;
  const used = (values: number[]) => [{ label: "Used", values }];
  return (
    <div class="columns">
      <Chart title="CPU" time={history.Time} lines={used(history.CPU)} limit={mhz} format={megahertz} />
      <Chart title="Memory" time={history.Time} lines={used(history.Memory)} limit={memoryMib * MIB} format={bytes} />
    </div>
  );
}

export function Usage(props: Props) {
  const [span] = useParameter("span");
  const hours = HOURS[span] ?? 0;
  const live = useLive<Week>(hours ? withQuery(props.week, api`hours=${hours}`) : null, {
    poll: WEEK_POLL_MS,
    bulk: true,
  });
  return (
    <>
      <div class="row tools">
        <Choice name="span" label="Time span" options={Object.keys(HOURS)} />
      </div>
      {hours ? (
        <Loaded live={live} what="the node's history">
          {(week) => <WeekCharts {...props} week={week} />}
        </Loaded>
      ) : (
        <RecentCharts {...props} />
      )}
    </>
  );
}
