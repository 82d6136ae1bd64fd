// The nodes that have GPUs, side by side: what their tasks publish, and each card's readings.
import { useLive } from "../api/live";
import { compact, distinct, duration, plural, sum } from "../format";
import { nodeLink, useParameter } from "../router";
import { Card, Choice, Empty, Facts, Loaded, Notice } from "./basics";
import { NO_SENSOR } from "./gpus";
import { type Column, Table } from "./table";

interface CardReading {
  Address: string;
  Model: string;
  Fault: string;
  Celsius: number | null;
  Watts: number | null;
  FanPercent: number | null;
  FanRPM: number | null;
  BusyPercent: number | null;
}
interface TaskReading {
  JobID: string;
  Task: string;
  Numbers: { Name: string; Labels: Record<string, string>; Value: number }[];
  NumbersError: string;
}
interface Rig {
  ID: string;
  Name: string;
  Up: boolean;
  Error: string;
  Age: number;
  Readings: { Cards: CardReading[]; Tasks: TaskReading[] } | null;
}

/** What can colour a card. `cool` and `hot` are the ends of the scale. */
const SENSORS = {
  Temperature: { field: "Celsius", unit: "°C", cool: 40, hot: 90 },
  Power: { field: "Watts", unit: "W", cool: 0, hot: 350 },
  Fan: { field: "FanRPM", unit: "rpm", cool: 0, hot: 3500 },
  "Fan duty": { field: "FanPercent", unit: "%", cool: 0, hot: 100 },
  Load: { field: "BusyPercent", unit: "%", cool: 0, hot: 100 },
} as const;
type Sensor = keyof typeof SENSORS;
const NAMES = Object.keys(SENSORS) as Sensor[];
const MAX_NUMBER_COLUMNS = 4;

function reading(card: CardReading, sensor: Sensor): string {
  const value = card[SENSORS[sensor].field];
  return value === null ? "–" : `${Math.round(value)} ${SENSORS[sensor].unit}`;
}

const cardsOf = (rig: Rig) => rig.Readings?.Cards ?? [];
/** A rig that does not answer counts toward no total. */
const tasksOf = (rig: Rig) => (rig.Up ? (rig.Readings?.Tasks ?? []) : []);
const wattsOf = (rig: Rig) => (rig.Up ? sum(cardsOf(rig).map((card) => card.Watts ?? 0)) : 0);

/** A task's number without labels is its total. One that it publishes only with labels is added up. */
function numberOf(rig: Rig, name: string): number | undefined {
  const values = tasksOf(rig).flatMap((task) => {
    const named = task.Numbers.filter((one) => one.Name === name);
    const total = named.filter((one) => Object.keys(one.Labels).length === 0);
    return (total.length > 0 ? total : named).map((one) => one.Value);
  });
  return values.length > 0 ? sum(values) : undefined;
}

function Tile({ card, sensor, present }: { card: CardReading; sensor: Sensor; present: boolean }) {
  const { field, cool, hot } = SENSORS[sensor];
  const value = present ? card[field] : null;
  const heat = Math.min(1, Math.max(0, ((value ?? 0) - cool) / (hot - cool)));
  const style = value === null ? {} : { background: `hsl(${150 * (1 - heat)} 70% 72%)`, color: "#14201a" };
  const usual: Sensor[] = ["Temperature", "Power", card.FanPercent === null ? "Fan" : "Fan duty"];
  return (
    <div class={card.Fault ? "faulty" : undefined} style={style} title={`${card.Model} at ${card.Address}`}>
      <strong>{reading(card, sensor)}</strong>
      {usual
        .filter((other) => other !== sensor)
        .map((other) => (
          <span key={other}>
            {other.startsWith("Fan") && "fan "}
            {reading(card, other)}
          </span>
        ))}
    </div>
  );
}

function Cards({ rig, sensor }: { rig: Rig; sensor: Sensor }) {
  const faults = cardsOf(rig).filter((card) => card.Fault);
  return (
    <>
      <div class="gpus">
        {cardsOf(rig).map((card) => (
          <Tile key={card.Address} card={card} sensor={sensor} present={rig.Up} />
        ))}
      </div>
      {faults.map((card) => (
        <div key={card.Address} class="gpu-fault">
          {card.Address} is out of use: {card.Fault}
        </div>
      ))}
      {!rig.Up && (
        <div class="dim">
          {rig.Readings ? `Readings from ${duration(rig.Age / 1e9)} ago` : "No readings"}: {rig.Error}
        </div>
      )}
    </>
  );
}

function numberColumn(name: string): Column<Rig> {
  const cell = (rig: Rig) => {
    const value = numberOf(rig, name);
    return value === undefined ? "–" : compact(value);
  };
  return { name, cell, sort: (rig) => numberOf(rig, name) ?? -1 };
}

function RigList({ rigs }: { rigs: Rig[] }) {
  const [chosen] = useParameter("sensor");
  const sensor = NAMES.find((name) => name === chosen) ?? "Temperature";
  const published = rigs.flatMap(tasksOf).flatMap((task) => task.Numbers.map((one) => one.Name));
  const numbers = [...new Set(published)].slice(0, MAX_NUMBER_COLUMNS);
  const errors = rigs.flatMap(tasksOf).filter((task) => task.NumbersError);
  const up = rigs.filter((rig) => rig.Up);
  const healthy = up.flatMap(cardsOf).filter((card) => !card.Fault);
  return (
    <Card title="Rigs" actions={<Choice name="sensor" label="Sensor" options={NAMES} />}>
      <Facts
        of={{
          Online: `${up.length} of ${plural(rigs.length, "rig")}`,
          "Healthy GPUs": `${healthy.length} of ${rigs.flatMap(cardsOf).length}`,
          Power: `${compact(sum(rigs.map(wattsOf))).replace(/\d$/, "$& ")}W`,
          ...Object.fromEntries(
            numbers.map((name) => [name, compact(sum(rigs.map((rig) => numberOf(rig, name) ?? 0)))]),
          ),
        }}
      />
      {distinct(errors.map((task) => `Task ${task.Task} of ${task.JobID}: ${task.NumbersError}`)).map((text) => (
        <Notice key={text} tone="warn">
          {text}
        </Notice>
      ))}
      <Table
        label="List of rigs"
        rows={rigs}
        rowKey={(rig) => rig.ID}
        order="Name"
        empty={null}
        columns={[
          {
            name: "Name",
            cell: (rig) => <a href={`${nodeLink(rig.ID)}?span=24+hours`}>{rig.Name}</a>,
            sort: (rig) => rig.Name,
          },
          ...numbers.map(numberColumn),
          { name: "Power", cell: (rig) => (rig.Up ? `${Math.round(wattsOf(rig))} W` : "–"), sort: wattsOf, wide: true },
          {
            name: "GPUs",
            cell: (rig) => <Cards rig={rig} sensor={sensor} />,
            sort: (rig) => Math.max(0, ...cardsOf(rig).map((card) => card[SENSORS[sensor].field] ?? 0)),
          },
        ]}
      />
      <small>{NO_SENSOR}</small>
    </Card>
  );
}

export function Rigs() {
  const live = useLive<Rig[]>("/v1/nodes/readings?gpus=true&max_age=30s", { poll: 5000, bulk: true });
  return (
    <Loaded live={live} what="the rigs' readings">
      {(rigs) =>
        rigs.length > 0 ? (
          <RigList rigs={rigs} />
        ) : (
          <Card>
            <Empty title="No node has a GPU">
              A node lists its PCI graphics cards and accelerators when its agent starts.
            </Empty>
          </Card>
        )
      }
    </Loaded>
  );
}
