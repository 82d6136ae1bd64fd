import { useState } from "preact/hooks";
import { api, messageOf, put } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { Action } from "../parts/action";
import { Card, Empty, Loaded, Notice, Page } from "../parts/basics";
import { ResumedDraft, useDraft } from "../parts/drafts";
import type { EditorProps } from "../parts/editor";
import { lazy } from "../parts/lazy";
import { type ProfileMachine, ProfileMachines } from "../parts/profile_machines";
import { Table } from "../parts/table";
import { go, type PageProps } from "../router";

const Editor = lazy<EditorProps>(() => import("../parts/editor"));

const EXAMPLE = `profile "example" {
  select {
    node_pool = ["default"]
  }
}

kernel {
  sysctl = { "vm.swappiness" = 10 }
}
`;

interface Plan {
  Name: string;
  Version: number;
  Differences: { Key: string; Before: string; After: string }[];
  Machines: ProfileMachine[];
  Warnings: string[];
}

function Review({ plan, text, sent }: { plan: Plan; text: string; sent: () => void }) {
  const reboots = plan.Machines.filter((machine) => machine.State === "reboot").length;
  const apply = async () => {
    await put("/v1/profiles", { Text: text, Version: plan.Version });
    sent();
    go(api`profiles/${plan.Name}`);
  };
  return (
    <Card
      title="Plan"
      actions={
        <Action
          label="Apply"
          kind="primary"
          ask={`Apply version ${plan.Version} of ${plan.Name}?`}
          text={`Machines that are drained and rebooted in turn: ${reboots}.`}
          run={apply}
        />
      }
    >
      {plan.Warnings.map((warning) => (
        <Notice tone="warn">{warning}</Notice>
      ))}
      <Table
        label="List of differences"
        rows={plan.Differences}
        rowKey={(d) => d.Key}
        empty={<Empty title="No differences">Applying it lets machines that have failed try again.</Empty>}
        columns={[
          { name: "Key", cell: (d) => d.Key },
          { name: "Before", cell: (d) => d.Before || "not set" },
          { name: "After", cell: (d) => d.After || "not set" },
        ]}
      />
      <ProfileMachines machines={plan.Machines} column="Change" />
    </Card>
  );
}

function Draft({ name = "", initial }: { name?: string; initial: string }) {
  const allowed = useRights().has("management");
  const draft = useDraft<string>(`profile ${name}`);
  const text = draft.typed ?? initial;
  const [result, setResult] = useState<{ text?: string; plan?: Plan; error?: string }>({});
  const plan = () =>
    put<Plan>("/v1/profiles/plan", { Text: text }).then(
      (made) => setResult({ text, plan: made }),
      (error) => setResult({ error: messageOf(error) }),
    );
  return (
    <>
      <ResumedDraft of={draft} />
      <Card title="Profile" actions={<Action label="Plan" kind="primary" allowed={allowed} run={plan} />}>
        <Editor label="Profile file" value={text} onChange={draft.keep} />
      </Card>
      {result.error && (
        <div class="notice bad lines" role="alert">
          {result.error}
        </div>
      )}
      {result.plan && result.text === text && <Review plan={result.plan} text={text} sent={draft.discard} />}
    </>
  );
}

export default function EditProfile({ path: [name] }: PageProps) {
  const stored = useLive<{ Text: string }>(name ? api`/v1/profile/${name}/text` : null);
  return (
    <Page title={name ? `Edit ${name}` : "New profile"} above={[["Profiles", "profiles"]]}>
      {name ? (
        <Loaded live={stored} what="this profile">
          {({ Text }) => <Draft name={name} initial={Text} />}
        </Loaded>
      ) : (
        <Draft initial={EXAMPLE} />
      )}
    </Page>
  );
}
