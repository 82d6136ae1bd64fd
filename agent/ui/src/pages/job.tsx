import { useEffect, useState } from "preact/hooks";
import { useJobConditions } from "../api/conditions";
import { api, put } from "../api/http";
import { useJobs } from "../api/lists";
import { useLive } from "../api/live";
import { useJobOverview } from "../api/overview";
import { useJobInstances } from "../api/services";
import { useRights } from "../api/session";
import type { Allocation, Deployment, Diff, Evaluation, Job, JobName, List, Submission } from "../api/types";
import { bytes, megahertz, MIB, shortId, sum } from "../format";
import { jobPath, launches, sourceOf, variablesOf } from "../model/job_actions";
import { parseJob, scaledGroups } from "../model/job_draft";
import { hasCompleted, jobHealth } from "../model/status";
import { Action } from "../parts/action";
import { Allocations } from "../parts/allocations";
import { Ago, Bar, Card, Choice, Empty, Facts, Loaded, Notice, Page, Pairs, Status, Tabs, Text } from "../parts/basics";
import { Conditions } from "../parts/conditions";
import { MissingRights } from "../parts/missing_rights";
import { Changes } from "../parts/diff";
import { Instances } from "../parts/instances";
import { IngressNotice } from "../parts/ingress_routes";
import { JobStandby } from "../parts/job_standby";
import { JobDevices } from "../parts/job_devices";
import { JobGlance } from "../parts/job_glance";
import { JobLogs } from "../parts/job_logs";
import { JobDownloads } from "../parts/downloads";
import { LastRun, NextRun, RestartProgress, UpdateProgress } from "../parts/job_progress";
import { JobImages, TaskActions } from "../parts/job_tasks";
import { JobButtons } from "../parts/jobs/job_buttons";
import { Scale } from "../parts/jobs/scale";
import { Table } from "../parts/table";
import { go, jobLink, useNamespacedName, useParameter, type PageProps } from "../router";
import { JobList } from "./jobs";

const useEvaluations = (job: JobName) => useLive<Evaluation[]>(jobPath(job, "/evaluations"));

function DeploymentProgress({ job }: { job: Job }) {
  const deployment = useLive<Deployment | null>(jobPath(job, "/deployment")).data;
  const rights = useRights(job.Namespace);
  if (!deployment || deployment.JobVersion !== job.Version) return null;
  const groups = Object.entries(deployment.TaskGroups ?? {});
  const paused = deployment.Status === "paused";
  const change = (verb: string, body: object) => () =>
    put(api`/v1/deployment/${verb}/${deployment.ID}?namespace=${job.Namespace}`, {
      DeploymentID: deployment.ID,
      ...body,
    });
  const may = (verb: string) => rights.has("submit-job", `${verb}-deployment`);
  const actions = (paused || deployment.Status === "running") && (
    <>
      {groups.some(([, group]) => group.DesiredCanaries > 0 && !group.Promoted) && (
        <Action
          label="Promote"
          kind="primary"
          allowed={may("promote")}
          ask="Promote the canaries?"
          text="The remaining allocations are replaced by the new version."
          run={change("promote", { All: true })}
        />
      )}
      <Action label={paused ? "Resume" : "Pause"} allowed={may("pause")} run={change("pause", { Pause: !paused })} />
      <Action
        label="Fail"
        kind="danger"
        allowed={may("fail")}
        ask="Fail this deployment?"
        text="It stops where it is. A job with auto_revert returns to its last stable version."
        run={change("fail", {})}
      />
    </>
  );
  return (
    <Card title={`Deployment of version ${deployment.JobVersion}`} actions={actions}>
      <p>
        <Status of={deployment.Status === "running" ? "in progress" : deployment.Status} />{" "}
        {deployment.StatusDescription}
      </p>
      {groups.map(
        ([name, { DesiredTotal: total, PlacedAllocs: placed, HealthyAllocs: healthy, UnhealthyAllocs: unhealthy }]) => (
          <div class="progress" key={name}>
            <span>{name}</span>
            <Bar
              total={Math.max(total, placed)}
              parts={[
                ["good", healthy],
                ["bad", unhealthy],
                ["busy", Math.max(0, placed - healthy - unhealthy)],
              ]}
            />
            <span class="dim">
              {healthy} of {total} {actions ? "healthy" : "deployed"}
              {unhealthy > 0 && `, ${unhealthy} unhealthy`}
            </span>
          </div>
        ),
      )}
    </Card>
  );
}

function Groups({ job, allocs }: { job: Job; allocs: Allocation[] }) {
  const scalable = !job.Type.startsWith("sys") && !job.Stop && !launches(job);
  const running = ({ Name, Count }: Job["TaskGroups"][number]) => {
    const own = allocs.filter((a) => a.TaskGroup === Name);
    const count = own.filter((a) => a.ClientStatus === "running" && !hasCompleted(a)).length;
    const completed = own.filter((a) => a.JobVersion === job.Version && hasCompleted(a)).length;
    if (count === 0 && completed >= Math.max(1, Count)) return <Status of="completed" />;
    return scalable ? `${count}/${Math.max(0, Count - completed)}` : count;
  };
  return (
    <Card title="Groups">
      <Table
        label="List of groups"
        rows={job.TaskGroups}
        rowKey={(g) => g.Name}
        empty={null}
        columns={[
          { name: "Name", cell: (g) => g.Name },
          { name: "Started", cell: running },
          { name: "Tasks", cell: (g) => g.Tasks.map((task) => `${task.Name} (${task.Driver})`).join(", "), wide: true },
          {
            name: "Each reserves",
            wide: true,
            cell: (g) =>
              `${megahertz(sum(g.Tasks.map((t) => t.Resources.CPU)))}, ${bytes(MIB * sum(g.Tasks.map((t) => t.Resources.MemoryMB)))}`,
          },
          { name: "Actions", cell: (g) => scalable && <Scale job={job} group={g} /> },
        ]}
      />
    </Card>
  );
}

function Diagnosis({ job, allocs }: { job: Job; allocs: Allocation[] }) {
  const conditions = useJobConditions(job);
  const allowed = useRights(job.Namespace).has("submit-job", "evaluate-job");
  if (job.Stop) return null;
  const current = allocs.filter((alloc) => alloc.JobVersion === job.Version);
  const unreplaced = current.some(
    (alloc) => alloc.ClientStatus === "failed" && !alloc.NextAllocation && alloc.DesiredStatus === "run",
  );
  return (
    <>
      <Conditions of={conditions} />
      {conditions.some((one) => one.Kind.endsWith("-denied")) && <MissingRights job={job} />}
      {unreplaced && (
        <p>
          <Action
            label="Retry failed allocations"
            allowed={allowed}
            run={() => put(jobPath(job, "/evaluate"), { JobID: job.ID, EvalOptions: { ForceReschedule: true } })}
            done="They are being replaced."
          />
        </p>
      )}
    </>
  );
}

function Summary({ job, allocs }: { job: Job; allocs: Allocation[] }) {
  return (
    <>
      <JobGlance job={job} />
      <Diagnosis job={job} allocs={allocs} />
      <IngressNotice job={job} />
      <RestartProgress job={job} />
      <DeploymentProgress job={job} />
      <UpdateProgress allocs={allocs} />
      <JobDownloads allocs={allocs} />
      <JobDevices job={job} />
      {launches(job) ? <JobList parent={job} /> : <Allocations allocs={allocs} of="job" />}
      <JobStandby job={job} />
      <Card>
        <Facts
          of={{
            Type: job.Type,
            Namespace: job.Namespace,
            Version: job.Version,
            Priority: job.Priority,
            "Node pool": job.NodePool,
            Datacenters: job.Datacenters?.join(", "),
            Schedule: job.Periodic?.Spec || job.Periodic?.Specs?.join("; "),
            "Next run": job.Periodic && <NextRun job={job} />,
            "Last run": launches(job) && <LastRun job={job} />,
            Parent: job.ParentID && <a href={jobLink(job.ParentID, job.Namespace)}>{job.ParentID}</a>,
            Submitted: <Ago time={job.SubmitTime} />,
          }}
        />
      </Card>
      <Groups job={job} allocs={allocs} />
      <JobImages job={job} allocs={allocs} />
      <TaskActions job={job} allocs={allocs} />
      {job.Meta && (
        <Card title="Metadata">
          <Pairs of={job.Meta} />
        </Card>
      )}
    </>
  );
}

function Versions({ job }: { job: Job }) {
  const live = useLive<{ Versions: Job[]; Diffs: List<Diff> }>(`${jobPath(job, "/versions")}&diffs=true`);
  const allowed = useRights(job.Namespace).has("submit-job", "revert-job");
  const origins = new Map(useJobOverview(job).data?.Versions.map((one) => [one.Version, `${one.Origin}, `]));
  const revert = ({ Version }: Job) => (
    <Action
      label="Revert"
      allowed={allowed}
      ask={`Revert to version ${Version}?`}
      text="Its definition is submitted as a new version and deployed."
      run={() =>
        put(jobPath(job, "/revert"), { JobID: job.ID, JobVersion: Version, EnforcePriorVersion: job.Version }).then(
          () => go(jobLink(job.ID, job.Namespace)),
        )
      }
    />
  );
  return (
    <Loaded live={live} what="the versions">
      {({ Versions, Diffs }) =>
        Versions.map((version, i) => (
          <Card
            key={version.Version}
            title={`Version ${version.Version}`}
            actions={
              <>
                {version.VersionTag && <Status of={version.VersionTag.Name} />}
                {version.Stable && <Status of="stable" />}
                <span class="dim">
                  {origins.get(version.Version)}
                  <Ago time={version.SubmitTime} />
                </span>
                {version.Version === job.Version ? <Status of="current" /> : revert(version)}
              </>
            }
          >
            {Diffs?.[i] ? <Changes diff={Diffs[i]} /> : <p class="dim">The oldest version that is kept.</p>}
          </Card>
        ))
      }
    </Loaded>
  );
}

function Definition({ job }: { job: Job }) {
  const { ID, Namespace, Version } = job;
  const [source, setSource] = useState<Submission>();
  const [form] = useParameter("form");
  useEffect(() => {
    sourceOf({ ID, Namespace }, Version).then(setSource, () => setSource(undefined));
  }, [ID, Namespace, Version]);

  const [written, setWritten] = useState<Job>();
  const mayParse = useRights(Namespace).has("parse-job", "submit-job");
  useEffect(() => {
    setWritten(undefined);
    if (!source || !mayParse) return;
    parseJob({ source: source.Source, variables: variablesOf(source) }, Namespace).then(setWritten, () => undefined);
  }, [source, mayParse, Namespace]);
  return (
    <Card
      title={`Version ${Version}`}
      actions={source && <Choice name="form" label="Form" options={["file", "JSON"]} />}
    >
      {form !== "JSON" &&
        scaledGroups(job, written).map(({ Name, Count }) => (
          <Notice key={Name} tone="idle">
            The group {Name} is scaled to {Count}, which this file does not say.
          </Notice>
        ))}
      <Text label="Definition">{source && form !== "JSON" ? source.Source : JSON.stringify(job, null, 2)}</Text>
    </Card>
  );
}

function Services({ job }: { job: Job }) {
  const services = job.TaskGroups.flatMap((group) =>
    [group, ...group.Tasks].flatMap((owner) =>
      (owner.Services ?? []).map((service) => ({ ...service, owner: owner.Name })),
    ),
  );
  const live = useJobInstances(job);
  return (
    <>
      {services.length > 0 && (
        <Card title="Instances">
          <Loaded live={live} what="the instances">
            {(all) => <Instances instances={all ?? []} of="job" />}
          </Loaded>
        </Card>
      )}
      <Card title="Declared">
        <Table
          label="List of services"
          rows={services}
          rowKey={(s) => `${s.owner} ${s.Name} ${s.PortLabel}`}
          empty={<Empty title="This job declares no services">The ports of each allocation are on its page.</Empty>}
          columns={[
            { name: "Name", cell: (s) => s.Name },
            { name: "Declared by", cell: (s) => s.owner, wide: true },
            { name: "Port", cell: (s) => s.PortLabel },
            { name: "Tags", cell: (s) => s.Tags?.join(", "), wide: true },
            { name: "Checks", cell: (s) => s.Checks?.map((check) => `${check.Type} ${check.Path}`).join(", ") },
          ]}
        />
      </Card>
    </>
  );
}

function Evaluations({ job }: { job: Job }) {
  return (
    <Card>
      <Loaded live={useEvaluations(job)} what="the evaluations">
        {(rows) => (
          <Table
            label="List of evaluations"
            rows={rows}
            rowKey={(e) => e.ID}
            order="-Created"
            empty={<Empty title="No evaluations">Old ones are garbage collected.</Empty>}
            columns={[
              { name: "ID", cell: (e) => <span class="id">{shortId(e.ID)}</span>, wide: true },
              { name: "Status", cell: (e) => <Status of={e.Status} />, sort: (e) => e.Status },
              { name: "Triggered by", cell: (e) => e.TriggeredBy },
              {
                name: "Result",
                cell: (e) =>
                  e.FailedTGAllocs
                    ? `could not place ${Object.keys(e.FailedTGAllocs).join(", ")}`
                    : e.StatusDescription,
                wide: true,
              },
              { name: "Created", cell: (e) => <Ago time={e.CreateTime} />, sort: (e) => e.CreateIndex },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

const TABS = ["Overview", "Logs", "Versions", "Definition", "Services", "Evaluations"];

export default function JobPage({ path: [named = "", tab = ""] }: PageProps) {
  const name = useNamespacedName(named);
  const live = useLive<Job>(jobPath(name));
  const listed = useLive<Allocation[]>(live.data ? jobPath(name, "/allocations") : null, { bulk: true });
  const allocs = listed.data ?? [];
  const row = useJobs().data?.find((one) => one.ID === name.ID && one.Namespace === name.Namespace);
  const rights = useRights(name.Namespace);
  const conditions = useJobConditions(name);
  const known = TABS.some((one) => one.toLowerCase() === tab && tab !== "overview");
  return (
    <Page
      title={live.data?.Name ?? name.ID}
      above={[["Jobs", "jobs"]]}
      status={row && jobHealth(row, conditions).status}
      actions={live.data && <JobButtons job={live.data} />}
    >
      <Tabs at={jobLink(name.ID, name.Namespace)} names={TABS} current={known ? tab : ""} />
      <Loaded live={live} what="this job">
        {(job) => (
          <>
            {!!listed.error?.status && (
              <Notice tone="warn">Its allocations cannot be read: {listed.error.message}</Notice>
            )}
            {!known && <Summary job={job} allocs={allocs} />}
            {tab === "logs" && <JobLogs job={job} allocs={allocs} allowed={rights.has("read-logs", "read-fs")} />}
            {tab === "versions" && <Versions job={job} />}
            {tab === "definition" && <Definition job={job} />}
            {tab === "services" && <Services job={job} />}
            {tab === "evaluations" && <Evaluations job={job} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}
