// Backups of the cluster's state and of each instance's data.
import { api, put, remove } from "../api/http";
import { useNodes } from "../api/lists";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import type { Node } from "../api/types";
import { bytes, shortId } from "../format";
import { Action, type Field, type Values } from "../parts/action";
import { Ago, Card, Empty, Facts, Loaded, Notice, Page, Status } from "../parts/basics";
import { showUntilSaved } from "../parts/new_secrets";
import { Table } from "../parts/table";
import { jobLink, useParameter } from "../router";

interface Backup {
  ID: string;
  Time: string;
  NodeName: string;
  Bytes: number;
  FormerNamespace?: boolean;
  Partial?: boolean;
  LeftOut?: string[];
}

interface Repository {
  Path: string;
  Namespace: string;
  JobID: string;
  Instance: string;
  Set?: string;
  SupersededBy?: string;
  HeldInstances?: string[];
  RestoredAt?: string;
  Trial?: { Error: string };
  Latest: Backup | null;
  Error: string;
  CheckedAt: string;
  CheckError: string;
  Restore: { Status: string; Error: string; NodeName: string; FailoverID: string } | null;
  ReadBytes?: number;
  Activity: string;
  Skipped: string;
  NeedsRestore: boolean;
  Backups?: Backup[];
}

const KEPT = ["Last", "Daily", "Weekly", "Monthly"] as const;
type BackupSettings = { Target: string; Interval: number } & Record<`Keep${(typeof KEPT)[number]}`, number>;

interface Overview {
  Settings: BackupSettings | null;
  Paused: boolean;
  Repositories: Repository[];
}

const ROUTE = "/v1/operator/backup";
const jobPath = (of: Pick<Repository, "JobID" | "Namespace">, verb = "") =>
  api`/v1/job/${of.JobID}/backups` + verb + api`?namespace=${of.Namespace}`;
const nameOf = (of: Repository) => of.Set || of.Instance || "Cluster state";

const intervalText = (seconds: number) =>
  seconds % 60 ? `${seconds} s` : seconds % 3600 ? `${seconds / 60} min` : `${seconds / 3600} h`;

const isS3 = ({ target = "" }: Values) => target.startsWith("s3://");
const SETUP_FIELDS: Field[] = [
  {
    name: "target",
    label: "Target",
    required: true,
    hint: "s3://BUCKET/PREFIX, or a directory that all servers share",
  },
  { name: "endpoint", label: "S3 endpoint", hint: "Leave it empty for Amazon.", when: isS3 },
  { name: "region", label: "Region", when: isS3 },
  { name: "key", label: "Access key id", required: true, when: isS3 },
  { name: "secret", label: "Secret access key", required: true, when: isS3 },
  { name: "interval", label: "Interval", required: true, value: "6h" },
];

async function setUp({ target, endpoint, region, key, secret, interval }: Values) {
  const Settings = { Target: target, Endpoint: endpoint, Region: region, Interval: interval };
  const Keys = { AccessKeyID: key, SecretAccessKey: secret };
  const { Secret } = await put<{ Secret: string }>(ROUTE, { Settings, Keys });
  showUntilSaved({
    title: "Keep this secret outside the cluster",
    text: "It opens all backups, and without it none can be read. It is not shown here again.",
    fileName: "steppe-backup-secret.txt",
    secret: Secret,
  });
}

function changeFields(settings: BackupSettings): Field[] {
  const hasKey = () => isS3({ target: settings.Target });
  const kept = (rule: (typeof KEPT)[number]): Field => ({
    name: rule,
    label: `Keep ${rule.toLowerCase()}`,
    type: "number",
    required: true,
    value: settings[`Keep${rule}`],
  });
  return [
    { name: "interval", label: "Interval", hint: "Such as 15m. Leave it empty to keep it." },
    ...KEPT.map(kept),
    { name: "key", label: "Access key id", hint: "Leave both empty to keep the key.", when: hasKey },
    { name: "secret", label: "Secret access key", when: hasKey },
  ];
}

async function change(values: Values) {
  const kept = Object.fromEntries(KEPT.map((rule) => [`Keep${rule}`, Number(values[rule])]));
  await put(ROUTE, {
    Settings: values.interval ? { ...kept, Interval: values.interval } : kept,
    Keys: { AccessKeyID: values.key, SecretAccessKey: values.secret },
  });
}

const factsOf = (settings: BackupSettings) => ({
  Target: settings.Target,
  Interval: intervalText(settings.Interval / 1e9),
  Kept: KEPT.map((rule) => `${settings[`Keep${rule}`]} ${rule.toLowerCase()}`).join(", "),
});

function statusOf(row: Repository): string {
  if (row.Activity) return "in progress";
  if (row.NeedsRestore) return "unavailable";
  if (row.SupersededBy) return "superseded";
  if (row.Skipped) return "paused";
  if (row.Error || row.CheckError || row.Restore?.Error || row.Trial?.Error || row.Latest?.Partial) return "failing";
  return row.Latest ? "current" : "pending";
}

function detailOf(row: Repository): string {
  if (row.Restore?.Status === "running") {
    const step = row.Restore.FailoverID ? "putting the files in place" : `${bytes(row.ReadBytes ?? 0)} downloaded`;
    return `Restoring on ${row.Restore.NodeName}: ${step}`;
  }

  const restore = row.Restore?.Error ? `The last restore failed: ${row.Restore.Error}` : "";
  const trial = row.Trial?.Error ? `The last trial restore failed: ${row.Trial.Error}` : "";
  const lacks = (row.Latest?.LeftOut ?? []).map((volume) => `The latest backup lacks ${volume}`);
  const older = row.SupersededBy ? `Earlier backups, under the name of ${row.Instance}` : "";
  return [older, row.Activity, row.Skipped, row.Error, row.CheckError, restore, trial, ...lacks]
    .filter(Boolean)
    .join("; ");
}

const nodeLabel = (node: Node) => `${node.Name} (${shortId(node.ID)})`;

function Restore({ of, backup, nodes }: { of: Repository; backup: Backup; nodes: Node[] }) {
  return (
    <Action
      label="Restore"
      kind="danger"
      allowed={useRights(of.Namespace).has("submit-job")}
      ask={`Restore ${nameOf(of)}?`}
      text={`It gets its data of ${new Date(backup.Time).toLocaleString()}.`}
      fields={[
        { name: "node", label: "Node", options: ["Automatic", ...nodes.map(nodeLabel)] },
        { name: "overwrite", label: "Replace the data that it has now", type: "checkbox" },
      ]}
      run={({ node, overwrite }) =>
        put(jobPath(of, "/restore"), {
          Instance: of.HeldInstances ? "" : of.Instance,
          BackupID: backup.ID,
          NodeID: nodes.find((one) => nodeLabel(one) === node)?.ID,
          Overwrite: overwrite === "on",
        })
      }
      done="The restore has begun"
    />
  );
}

/** Each read makes the leader run restic, so the list is read again only rarely. */
function BackupList({ of }: { of: Repository }) {
  const live = useLive<Overview>(of.JobID ? `${jobPath(of)}&list=true` : `${ROUTE}?list=true`, { poll: 60_000 });
  const nodes = useNodes().data ?? [];
  const ready = nodes.filter((node) => node.Status === "ready" && node.SchedulingEligibility === "eligible");
  return (
    <Card title={`Backups of ${nameOf(of)}`}>
      <Loaded live={live} what="the backups">
        {({ Repositories }) => (
          <Table
            label="List of backups"
            rows={Repositories.find((row) => row.Path === of.Path)?.Backups ?? []}
            rowKey={(b) => b.ID}
            empty={<Empty title="No backups yet" />}
            columns={[
              { name: "Backup", cell: (b) => shortId(b.ID) + (b.FormerNamespace ? " (former namespace)" : "") },
              { name: "Made", cell: (b) => <Ago time={b.Time} /> },
              { name: "Node", cell: (b) => b.NodeName, wide: true },
              { name: "Size", cell: (b) => bytes(b.Bytes) + (b.Partial ? " (partial)" : ""), wide: true },
              { name: "Actions", cell: (b) => of.JobID && <Restore of={of} backup={b} nodes={ready} /> },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

function RepositoryTable({ rows, query = "" }: { rows: Repository[]; query?: string }) {
  const name = (row: Repository) => (
    <>
      <a href={api`backups?repository=${row.Path}` + query}>{nameOf(row)}</a> <small>{row.Namespace}</small>
    </>
  );
  const status = (row: Repository) => (
    <>
      <Status of={statusOf(row)} /> <small>{detailOf(row)}</small>
    </>
  );
  return (
    <Table
      label="List of repositories"
      rows={rows}
      rowKey={(row) => row.Path}
      empty={<Empty title="Nothing is backed up yet" />}
      columns={[
        { name: "Data", cell: name, sort: (row) => row.Path },
        { name: "Status", cell: status },
        { name: "Latest", cell: (row) => <Ago time={row.Latest?.Time} /> },
        { name: "Size", cell: (row) => row.Latest && bytes(row.Latest.Bytes), wide: true },
        { name: "Checked", cell: (row) => <Ago time={row.CheckedAt} />, wide: true },
        { name: "Restored", cell: (row) => <Ago time={row.RestoredAt} />, wide: true },
      ]}
    />
  );
}

function Schedule({ of: { Settings, Paused, Repositories } }: { of: Overview }) {
  const rights = useRights();
  const chosen = useParameter("repository")[0];
  const shown = Repositories.find((row) => row.Path === chosen);
  const actions = (
    <>
      <Action
        label="Back up now"
        allowed={rights.has("operator:write") && !Paused}
        run={() => put(`${ROUTE}/run`)}
        done="The backups have begun"
      />
      <Action
        label="Change"
        allowed={rights.has("management")}
        ask="Change backups"
        fields={Settings ? changeFields(Settings) : []}
        run={change}
      />
      <Action
        label={Paused ? "Resume" : "Pause"}
        allowed={rights.has("management")}
        ask={Paused ? "Write to the target and prune it?" : "Pause backups?"}
        run={() => put(`${ROUTE}/pause`, { Paused: !Paused })}
      />
      <Action
        label="Disable"
        kind="danger"
        allowed={rights.has("management")}
        ask="Stop making backups?"
        text="The saved ones are kept. Only your copy of the secret opens them."
        run={() => remove(ROUTE)}
      />
    </>
  );
  return (
    <>
      {Paused && <Notice tone="warn">Backups are paused: this cluster only reads the target.</Notice>}
      <Card title="Schedule" actions={actions}>
        {Settings && <Facts of={factsOf(Settings)} />}
      </Card>
      <Card title="Repositories">
        <RepositoryTable rows={Repositories} />
      </Card>
      {shown && <BackupList of={shown} />}
    </>
  );
}

/** It needs only the right to read the job. */
function JobBackups({ id, namespace }: { id: string; namespace: string }) {
  const live = useLive<Overview>(jobPath({ JobID: id, Namespace: namespace }), { poll: 2000 });
  const chosen = useParameter("repository")[0];
  const rows = live.data?.Repositories ?? [];
  const shown = rows.find((row) => row.Path === chosen) ?? rows[0];
  return (
    <Page
      title="Backups"
      above={[
        ["Jobs", "jobs"],
        [id, jobLink(id, namespace)],
      ]}
    >
      <Card title="Repositories">
        <Loaded live={live} what="this job's backups">
          {() => <RepositoryTable rows={rows} query={api`&job=${id}&namespace=${namespace}`} />}
        </Loaded>
      </Card>
      {shown && <BackupList of={shown} />}
    </Page>
  );
}

function ClusterBackups() {
  const setup = (
    <Action
      label="Set up"
      kind="primary"
      allowed={useRights().has("management")}
      ask="Set up backups"
      fields={SETUP_FIELDS}
      run={setUp}
    />
  );
  return (
    <Page title="Backups">
      <Loaded live={useLive<Overview>(ROUTE, { poll: 2000 })} what="the backups">
        {(overview) =>
          overview.Settings ? <Schedule of={overview} /> : <Empty title="No backups are set up">{setup}</Empty>
        }
      </Loaded>
    </Page>
  );
}

export default function Backups() {
  const [job] = useParameter("job");
  const [namespace] = useParameter("namespace", "default");
  return job ? <JobBackups id={job} namespace={namespace} /> : <ClusterBackups />;
}
