// Backups of the cluster's state and of each instance's data.
import {
  BACKUP_ROUTE,
  type BackupSettings,
  type BackupStatus,
  jobBackupsPath,
  KEPT,
  nameOf,
  type Repository,
} from "../api/backups";
import { api, put, remove, withQuery } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { bytes } from "../format";
import { intervalText } from "../model/duration";
import { Action } from "../parts/action";
import { Ago, Card, Empty, Facts, Loaded, Notice, Page, Status } from "../parts/basics";
import { BackupList } from "../parts/data/backup_list";
import { ConfigureBackups, SecretActions } from "../parts/data/backup_settings";
import { Table } from "../parts/table";
import { jobLink, useParameter } from "../router";

const factsOf = (settings: BackupSettings) => ({
  Target: settings.Target,
  Interval: intervalText(settings.Interval),
  "Trial restores": settings.VerifyInterval ? `every ${intervalText(settings.VerifyInterval)}` : "on request",
  Kept: KEPT.map((rule) => `${settings[`Keep${rule}`]} ${rule.toLowerCase()}`).join(", "),
});

function statusOf(row: Repository): string {
  if (row.Activity) return "in progress";
  if (row.NeedsRestore) return "unavailable";
  if (row.SupersededBy) return "superseded";
  if (row.RestoreFailed) return "failing";
  if (row.Skipped) return "paused";
  if (row.Error || row.CheckError || row.Trial?.Error || row.Latest?.Partial) return "failing";
  return row.Latest ? "current" : "pending";
}

function detailOf(row: Repository): string {
  if (row.Restore?.Status === "running") {
    const step = row.Restore.FailoverID ? "putting the files in place" : `${bytes(row.ReadBytes ?? 0)} downloaded`;
    return `Restoring on ${row.Restore.NodeName}: ${step}`;
  }

  const restore = row.RestoreFailed ? `The last restore failed: ${row.Restore?.Error}` : "";
  const trial = row.Trial?.Error ? `The last trial restore failed: ${row.Trial.Error}` : "";
  const lacks = (row.Latest?.LeftOut ?? []).map((volume) => `The latest backup lacks ${volume}`);
  const older = row.SupersededBy ? `Earlier backups, under the name of ${row.Instance}` : "";
  return [older, row.Activity, row.Skipped, row.Error, row.CheckError, restore, trial, ...lacks]
    .filter(Boolean)
    .join("; ");
}

function EndRestore({ of }: { of: Repository }) {
  const allowed = useRights(of.Namespace || "default").has("submit-job");
  const run = () => remove(jobBackupsPath(of, "/restore"));
  if (of.RestoreFailed) return <Action label="Dismiss" allowed={allowed} run={run} />;

  const isFetching = of.Restore?.Status === "running" && !of.Restore.FailoverID;
  return isFetching ? (
    <Action label="Cancel the restore" allowed={allowed} run={run} done="The restore was cancelled." />
  ) : null;
}

/** `path` is the route that starts the work. A cluster that only reads the target can still verify. */
const Work = ({ path, allowed, paused }: { path: string; allowed: boolean; paused: boolean }) => (
  <>
    {!paused && <Action label="Back up now" allowed={allowed} run={() => put(path)} done="The backups have begun" />}
    <Action
      label="Verify"
      allowed={allowed}
      run={() => put(withQuery(path, "verify=true"))}
      done="The trial restores have begun"
    />
  </>
);

const PausedNotice = () => <Notice tone="warn">Backups are paused: this cluster only reads the target.</Notice>;

function RepositoryTable({ rows, query = "" }: { rows: Repository[]; query?: string }) {
  const name = (row: Repository) => (
    <span class="whole">
      <a href={api`backups?repository=${row.Path}` + query}>{nameOf(row)}</a> <small>{row.Namespace}</small>
    </span>
  );
  const status = (row: Repository) => (
    <>
      <Status of={statusOf(row)} /> <small>{detailOf(row)}</small> <EndRestore of={row} />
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
        { name: "Checked", cell: (row) => (row.CheckError ? "failed" : <Ago time={row.CheckedAt} />), wide: true },
        { name: "Last good restore", cell: (row) => <Ago time={row.RestoredAt} /> },
      ]}
    />
  );
}

function Schedule({ of }: { of: BackupStatus }) {
  const { Settings, Paused, Repositories, SecretChange, SecretChangeError } = of;
  const rights = useRights();
  const chosen = useParameter("repository")[0];
  const shown = Repositories.find((row) => row.Path === chosen);
  const actions = (
    <>
      <ConfigureBackups status={of} />
      <SecretActions status={of} />
      <Action
        label={Paused ? "Resume" : "Pause"}
        allowed={rights.has("management")}
        ask={Paused ? "Write to the target and prune it?" : "Pause backups?"}
        run={() => put(`${BACKUP_ROUTE}/pause`, { Paused: !Paused })}
      />
      <Action
        label="Disable"
        kind="danger"
        allowed={rights.has("management")}
        ask="Stop making backups?"
        text="The saved ones are kept. Only your copy of the secret opens them."
        run={() => remove(BACKUP_ROUTE)}
      />
    </>
  );
  return (
    <>
      {Paused && <PausedNotice />}
      {SecretChange && (
        <Notice tone={SecretChangeError ? "bad" : "busy"}>
          The secret is being changed, so keep both: {SecretChange}.
          {SecretChangeError && ` The last attempt has failed, and is repeated: ${SecretChangeError}`}
        </Notice>
      )}
      <Card title="Schedule" actions={actions}>
        {Settings && <Facts of={factsOf(Settings)} />}
      </Card>
      <Card
        title="Repositories"
        actions={<Work path={`${BACKUP_ROUTE}/run`} allowed={rights.has("operator:write")} paused={Paused} />}
      >
        <RepositoryTable rows={Repositories} />
      </Card>
      {shown && <BackupList of={shown} chosen />}
    </>
  );
}

/** It needs only the right to read the job. */
function JobBackups({ id, namespace }: { id: string; namespace: string }) {
  const path = jobBackupsPath({ JobID: id, Namespace: namespace });
  const live = useLive<BackupStatus>(path, { poll: 2000 });
  const allowed = useRights(namespace).has("submit-job");
  const paused = !!live.data?.Paused;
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
      {paused && <PausedNotice />}
      <Card title="Repositories" actions={rows.length > 0 && <Work path={path} allowed={allowed} paused={paused} />}>
        <Loaded live={live} what="this job's backups">
          {() => <RepositoryTable rows={rows} query={api`&job=${id}&namespace=${namespace}`} />}
        </Loaded>
      </Card>
      {shown && <BackupList of={shown} chosen={shown.Path === chosen} />}
    </Page>
  );
}

function ClusterBackups() {
  const live = useLive<BackupStatus>(BACKUP_ROUTE, { poll: 2000 });
  if (live.error?.status === 403)
    return (
      <Page title="Backups">
        <Empty title="You may not read the whole cluster's backups">
          For those of one job, open it under <a href="jobs">Jobs</a> and press Show backups.
        </Empty>
      </Page>
    );
  return (
    <Page title="Backups">
      <Loaded live={live} what="the backups">
        {(overview) =>
          overview.Settings ? (
            <Schedule of={overview} />
          ) : (
            <Empty title="No backups are set up">
              <ConfigureBackups status={overview} />
            </Empty>
          )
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
