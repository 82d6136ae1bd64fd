import { useRef, useState } from "preact/hooks";
import { api, messageOf, put, remove } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { Action, type Field, type Values } from "../parts/action";
import { Card, Empty, Loaded, Page } from "../parts/basics";
import { type Consequence, Consequences, someOf } from "../parts/consequences";
import { ResumedDraft, useDraft } from "../parts/drafts";
import type { EditorProps } from "../parts/editor";
import { lazy } from "../parts/lazy";
import { type ProfileMachine, ProfileMachines } from "../parts/profile_machines";
import { Table } from "../parts/table";
import { go, type PageProps } from "../router";
import type { ProfileStatus } from "./profile";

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

const DELETE = "delete it";
const formerField = (name: string): Field => ({
  name: "former",
  label: `The profile ${name}`,
  options: [DELETE, "keep it"],
  hint: "Deleting it completes a rename. Machines that only it selects lose its settings, which may reboot them.",
});

/** The text in the editor. */
interface Edit {
  text: string;
  /** The newest version when the editing began; 0 for a new profile. */
  base: number;
}

/** `name` is that of the profile that was opened, if any. */
function consequencesOf(plan: Plan, name: string, { base }: Edit): Consequence[] {
  const list: Consequence[] = [];
  const isRenamed = !!name && plan.Name !== name;
  if (isRenamed)
    list.push({
      tone: "warn",
      text: `The new name makes a new profile beside ${name}.`,
      when: ({ former }) => former !== DELETE,
    });

  const unseen = plan.Version - 1;
  if (unseen > (isRenamed ? 0 : base)) {
    const text = `This replaces version ${unseen} of ${plan.Name}, which your text is not based on. Check the differences.`;
    list.push({ tone: "bad", text });
  }

  const rebooting = plan.Machines.filter((machine) => machine.State === "reboot").map((machine) => machine.Name);
  if (rebooting.length > 0) list.push({ tone: "warn", text: `Drained and rebooted in turn: ${someOf(rebooting)}.` });
  return [...list, ...plan.Warnings.map((text): Consequence => ({ tone: "warn", text }))];
}

function Review({ plan, name, edit, sent }: { plan: Plan; name: string; edit: Edit; sent: () => void }) {
  const isRenamed = !!name && plan.Name !== name;
  const apply = async ({ former }: Values) => {
    await put("/v1/profiles", { Text: edit.text, Version: plan.Version });
    sent();
    go(api`profiles/${plan.Name}`);
    if (former === DELETE) await remove(api`/v1/profile/${name}`);
  };
  return (
    <Card
      title="Plan"
      actions={
        <Action
          label="Apply"
          kind="primary"
          ask={`Apply version ${plan.Version} of ${plan.Name}?`}
          fields={isRenamed ? [formerField(name)] : []}
          forecast={async () => consequencesOf(plan, name, edit)}
          run={apply}
        />
      }
    >
      <Consequences of={consequencesOf(plan, name, edit)} />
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

function Draft({ name = "", stored }: { name?: string; stored: Edit }) {
  const allowed = useRights().has("management");
  const draft = useDraft<Edit>(`profile ${name}`);
  const edit = draft.typed ?? stored;
  const { text } = edit;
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
        <Editor label="Profile file" value={text} onChange={(typed) => draft.keep({ ...edit, text: typed })} />
      </Card>
      {result.error && (
        <div class="notice bad lines" role="alert">
          {result.error}
        </div>
      )}
      {result.plan && result.text === text && (
        <Review plan={result.plan} name={name} edit={edit} sent={draft.discard} />
      )}
    </>
  );
}

function Existing({ name }: { name: string }) {
  const status = useLive<ProfileStatus>(api`/v1/profile/${name}`, { poll: 2000 });
  const base = status.data?.Profile.Versions.at(-1)?.Version ?? 0;
  const stored = useLive<{ Text: string }>(base ? api`/v1/profile/${name}/text?version=${base}` : null);
  // The editor stays while the text of a newer version is on its way.
  const last = useRef<Edit>(undefined);
  if (stored.data) last.current = { text: stored.data.Text, base };
  const error = status.error ?? stored.error;
  return (
    <Loaded live={{ data: error?.status === 403 ? undefined : last.current, error }} what="this profile">
      {(edit) => <Draft name={name} stored={edit} />}
    </Loaded>
  );
}

export default function EditProfile({ path: [name] }: PageProps) {
  return (
    <Page title={name ? `Edit ${name}` : "New profile"} above={[["Profiles", "profiles"]]}>
      {name ? <Existing name={name} /> : <Draft stored={{ text: EXAMPLE, base: 0 }} />}
    </Page>
  );
}
