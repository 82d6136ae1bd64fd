import { useState } from "preact/hooks";
import { messageOf, put } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import type { Image } from "../api/types";
import { commaList } from "../format";
import { type Field, Input, type Values, valuesOf } from "../parts/action";
import { Card, Page } from "../parts/basics";
import { type Plan, RolloutPlan } from "../parts/nodes/rollout_plan";
import { useParameter } from "../router";

const FIELDS: Field[] = [
  {
    name: "unavailable",
    label: "Nodes at once",
    hint: "A number, or a percentage such as 10%. Empty: it grows from one node to a tenth",
  },
  { name: "canaries", label: "Canaries", type: "number", value: 1, required: true, hint: "Of each hardware class" },
  {
    name: "soak",
    label: "Soak time",
    type: "duration",
    value: "1m",
    required: true,
    hint: "How long each node must stay healthy",
  },
  { name: "datacenters", label: "Datacenters", hint: "Separated by commas; empty for all" },
  { name: "pools", label: "Node pools", hint: "Separated by commas; empty for all" },
  { name: "revert", label: "Revert all nodes on a failure", type: "checkbox" },
  { name: "downgrade", label: "Allow a downgrade", type: "checkbox" },
];

const specOf = (image: string, { unavailable, canaries, soak, datacenters, pools, revert, downgrade }: Values) => ({
  Image: image,
  MaxUnavailable: unavailable,
  Canaries: Number(canaries),
  Soak: soak,
  Datacenters: commaList(datacenters),
  NodePools: commaList(pools),
  AutoRevert: !!revert,
  Downgrade: !!downgrade,
});

export default function PlanRollout() {
  const [digest] = useParameter("image");
  const image = useLive<Image[]>("/v1/images").data?.find((one) => [one.Digest, one.Version].includes(digest));
  const allowed = useRights().has("management");
  const [result, setResult] = useState<{ plan?: Plan; spec?: object; error?: string }>({});
  const plan = (form: HTMLFormElement) => {
    const spec = specOf(digest, valuesOf(form));
    put<Plan>("/v1/rollouts/plan", { Spec: spec }).then(
      (made) => setResult({ plan: made, spec }),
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
      {result.plan && result.spec && <RolloutPlan plan={result.plan} spec={result.spec} />}
    </Page>
  );
}
