// The servers' plan of a rollout, and the button that starts exactly that.
import { ifStill, put } from "../../api/http";
import type { List, Rollout, RolloutNode } from "../../api/types";
import { plural } from "../../format";
import { go } from "../../router";
import { Action } from "../action";
import { Card, Empty, Facts, Notice } from "../basics";
import { type Consequence, Consequences, someOf } from "../consequences";
import { Table } from "../table";

interface Move {
  Namespace: string;
  Name: string;
  From: string;
  /** Empty for an allocation that stays, and is down for the reboot. */
  To: string;
}
interface Batch {
  Nodes: string[];
  Scheduled: boolean;
  Moves: Move[];
}
export interface Plan {
  Rollout: Rollout;
  Batches: Batch[];
  Skipped: RolloutNode[];
  Warnings: string[];
  UpToDate: List<string>;
  NotSelected: List<string>;
  NotMachines: List<string>;
  Revision: number;
}

const nameOf = ({ Name, Namespace }: Move) => (Namespace === "default" ? Name : `${Name} in ${Namespace}`);
const staying = (batch: Batch) => batch.Moves.filter((move) => !move.To);

function consequencesOf({ Batches, Warnings }: Plan): Consequence[] {
  const list = Warnings.map((text): Consequence => ({ tone: "warn", text }));
  const predicted = Batches.filter((batch) => batch.Scheduled).length;
  if (predicted < Batches.length)
    list.push({ tone: "warn", text: `Downtime is predicted only for the first ${plural(predicted, "step")}.` });

  const down = Batches.flatMap(staying).map((move) => `${nameOf(move)} on ${move.From}`);
  if (down.length === 0) return list;
  return [{ tone: "bad", text: `These cannot move, and are down while their node reboots: ${someOf(down)}.` }, ...list];
}

function Steps({ batches }: { batches: Batch[] }) {
  const predicted = (batch: Batch, texts: string[]) => (batch.Scheduled ? texts.join(", ") || "none" : "not predicted");
  const moves = (batch: Batch) => batch.Moves.filter((move) => move.To).map((move) => `${nameOf(move)} to ${move.To}`);
  return (
    <Table
      label="Order of nodes"
      rows={batches.map((batch, i) => ({ ...batch, step: i + 1 }))}
      rowKey={(b) => `${b.step}`}
      empty={<Empty title="No node would be upgraded">Choose another image, or select more nodes.</Empty>}
      columns={[
        { name: "Step", cell: (b) => b.step },
        { name: "Nodes", cell: (b) => b.Nodes.join(", ") },
        { name: "Allocations that move", cell: (b) => predicted(b, moves(b)) },
        { name: "Down for the reboot", cell: (b) => predicted(b, staying(b).map(nameOf)) },
      ]}
    />
  );
}

export function RolloutPlan({ plan, spec }: { plan: Plan; spec: object }) {
  const nodes = plan.Batches.flatMap((batch) => batch.Nodes);
  const counted = (names: List<string>) => !!names?.length && `${names.length}: ${someOf(names)}`;
  const start = async () => {
    const started = await put<{ Rollout: Rollout }>(ifStill("/v1/rollouts", plan.Revision), { Spec: spec });
    go(`rollouts/${started.Rollout.ID}`);
  };
  return (
    <Card
      title="Plan"
      actions={
        <Action
          label="Start"
          kind="primary"
          ask={`Start the rollout of ${plan.Rollout.Version}?`}
          text={`These nodes are drained and rebooted in turn: ${someOf(nodes)}.`}
          forecast={async () => consequencesOf(plan)}
          run={start}
        />
      }
    >
      <Consequences of={consequencesOf(plan)} />
      {plan.Skipped.map((node) => (
        <Notice tone="idle" key={node.NodeID}>
          {node.Name} is skipped: {node.Reason}
        </Notice>
      ))}
      <Facts
        of={{
          "Up to date": counted(plan.UpToDate),
          "Not selected": counted(plan.NotSelected),
          "Hosts, which take no images": counted(plan.NotMachines),
        }}
      />
      <Steps batches={plan.Batches} />
    </Card>
  );
}
