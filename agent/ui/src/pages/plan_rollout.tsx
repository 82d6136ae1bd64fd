import { useState } from "preact/hooks";
import { messageOf, put } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import type { Image, List, Rollout, RolloutNode } from "../api/types";
import { commaList } from "../format";
import { Action, type Field, Input, type Values, valuesOf } from "../parts/action";
import { Card, Empty, Notice, Page } from "../parts/basics";
import { Table } from "../parts/table";
import { go, useParameter } from "../router";

interface Plan {
  spec: object;
  Rollout: Rollout;
  Batches: List<{ Wave: number; Nodes: string[]; Scheduled: boolean; Moves: List<{ Name: string; To: string }> }>;
  Skipped: List<RolloutNode>;
  Warnings: List<string>;
}

const FIELDS: Field[] = [
  {
    name: "unavailable",
    label: "Nodes at once",
    hint: "A number, or a percentage such as 10%. Empty: it grows from one node to a tenth",
  },
  { name: "canaries", label: "Canaries", type: "number", value: 1, required: true, hint: "Of each hardware class" },
  { name: "soak", label: "Soak time", value: "1m", required: true, hint: "How long each node must stay healthy" },
  { name: "datacenters", label: "Datacenters", hint: "Separated by commas; empty for all" },
  { name: "pools", label: "Node pools", hint: "Separated by commas; empty for all" },
  { name: "revert", label: "Revert all nodes on a failure", type: "checkbox" },
];

const specOf = (image: string, { unavailable, canaries, soak, datacenters, pools, revert }: Values) => ({
  Image: image,
  MaxUnavailable: unavailable,
  Canaries: Number(canaries),
  Soak: soak,
  Datacenters: commaList(datacenters),
  NodePools: commaList(pools),
  AutoRevert: !!revert,
});

function Review({ plan }: { plan: Plan }) {
  const start = async () =>
    go(`rollouts/${(await put<{ Rollout: Rollout }>("/v1/rollouts", { Spec: plan.spec })).Rollout.ID}`);
  return (
    <Card
      title="Plan"
      actions={
        <Action
          label="Start"
          kind="primary"
          ask={`Start the rollout of ${plan.Rollout.Version}?`}
          text="Each node is drained and rebooted in turn."
          run={start}
        />
      }
    >
      {plan.Warnings?.map((warning) => (
        <Notice tone="warn">{warning}</Notice>
      ))}
      {plan.Skipped?.map((node) => (
        <Notice tone="idle">
          {node.Name} is skipped: {node.Reason}
        </Notice>
      ))}
      <Table
        label="Order of nodes"
        rows={(plan.Batches ?? []).map((batch, i) => ({ ...batch, step: i + 1 }))}
        rowKey={(b) => `${b.step}`}
        empty={<Empty title="No node would be upgraded">Choose another image, or select more nodes.</Empty>}
        columns={[
          { name: "Step", cell: (b) => b.step },
          { name: "Nodes", cell: (b) => b.Nodes.join(", ") },
          {
            name: "Allocations that move",
            cell: (b) =>
              !b.Scheduled
                ? "not predicted"
                : b.Moves?.map((move) => `${move.Name} ${move.To ? `to ${move.To}` : "stays"}`).join(", ") || "none",
          },
        ]}
      />
    </Card>
  );
}

export default function PlanRollout() {
  const [digest] = useParameter("image");
  const image = useLive<Image[]>("/v1/images").data?.find((one) => [one.Digest, one.Version].includes(digest));
  const allowed = useRights().has("management");
  const [result, setResult] = useState<{ plan?: Plan; error?: string }>({});
  const plan = (form: HTMLFormElement) => {
    const spec = specOf(digest, valuesOf(form));
    put<Plan>("/v1/rollouts/plan", { Spec: spec }).then(
      (made) => setResult({ plan: { ...made, spec } }),
      (error) => setResult({ error: messageOf(error) }),
    );
  };
  return (
    <Page title={`Roll out ${image?.Version ?? "an image"}`} above={[["Rollouts", "rollouts"]]}>
      <Card title="Settings">
        <form
          onInput={() => setResult({})}
          onSubmit={(event) => {
            event.preventDefault();
            plan(event.currentTarget);
          }}
        >
          <div class="form">
            {FIELDS.map((field) => (
              <Input key={field.name} {...field} />
            ))}
          </div>
          <button class="primary" disabled={!allowed}>
            Plan
          </button>
        </form>
      </Card>
      {result.error && (
        <div class="notice bad lines" role="alert">
          {result.error}
        </div>
      )}
      {result.plan && <Review plan={result.plan} />}
    </Page>
  );
}
