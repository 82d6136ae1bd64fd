import { useEffect, useState } from "preact/hooks";
import { api, type Harm, messageOf, put, withConsent } from "../api/http";
import { useNamespaceNames } from "../api/lists";
import { useRights } from "../api/session";
import { get } from "../api/socket";
import type { Diff, Job, JobName, PlacementFailure, Submission, Table } from "../api/types";
import { convert, type Project, isCompose, storedSource, storeSource, storeVariables } from "../model/compose_file";
import { jobPath, sourceOf, variablesOf } from "../model/job_actions";
import { Action } from "../parts/action";
import { Card, Choice, Notice, Page } from "../parts/basics";
import { Changes } from "../parts/diff";
import { ResumedDraft, useDraft } from "../parts/drafts";
import type { EditorProps } from "../parts/editor";
import { HarmList } from "../parts/harms";
import { lazy } from "../parts/lazy";
import { MissingRights } from "../parts/missing_rights";
import { WhyUnplaced } from "../parts/why";
import { go, jobLink, useNamespacedName, useParameter, type PageProps } from "../router";

const Editor = lazy<EditorProps>(() => import("../parts/editor"));

const EXAMPLE = `job "example" {
  group "web" {
    shutdown_delay = "1s"

    network {
      port "http" { to = 80 }
    }

    service {
      name = "example"
      port = "http"

      check {
        type     = "http"
        path     = "/"
        interval = "10s"
        timeout  = "2s"
      }
    }

    task "nginx" {
      driver = "docker"

      config {
        image = "nginx:alpine"
        ports = ["http"]
      }

      resources {
        cpu    = 100
        memory = 64
      }
    }
  }
}
`;

const NO_COMPOSE_FILE =
  "This is the job that was made from a Compose project. Its Compose file needs other files, or your token may not read it. The next `compose up` replaces what you change here.";

interface Draft {
  source: string;
  variables: string;
  note?: string;
  project?: string;
}

interface Plan {
  job: Job;
  submission: Submission;
  converted?: Project;
  Diff: Diff;
  FailedTGAllocs: Table<PlacementFailure>;
  Harms?: Harm[];
  JobModifyIndex: number;
  Warnings: string;
}

/** A version that was registered through the API has no file. The latest file is offered then. */
async function draftOf(name: JobName, form: string): Promise<Draft> {
  const { Versions } = await get<{ Versions: Job[] }>(jobPath(name, "/versions"));
  const ofCompose = form === "file" && !!Versions[0]?.Meta?.steppe_compose;
  const stored = ofCompose ? await storedSource(name) : undefined;
  if (stored) return { source: stored.Compose, variables: stored.Env };

  for (const version of form === "file" ? Versions : []) {
    const found = await sourceOf(name, version.Version);
    if (!found) continue;
    const note =
      version === Versions[0]
        ? undefined
        : `The current version has no file of its own. This is the file of version ${version.Version}; the plan shows what running it would change.`;
    return { source: found.Source, variables: variablesOf(found), note: ofCompose ? NO_COMPOSE_FILE : note };
  }
  return { source: JSON.stringify({ Job: Versions[0] }, null, 2), variables: "" };
}

async function makePlan(draft: Draft, namespace: string): Promise<Plan> {
  const converted = isCompose(draft.source)
    ? await convert({ Compose: draft.source, Env: draft.variables }, draft.project ?? "", namespace)
    : undefined;
  const { source, variables } = converted ? { source: converted.JobHCL, variables: "" } : draft;
  const isJson = source.trimStart().startsWith("{");
  const parsed = isJson
    ? (JSON.parse(source) as Job & { Job?: Job })
    : await put<Job & { Job?: Job }>(api`/v1/jobs/parse?namespace=${namespace}`, {
        JobHCL: source,
        Variables: variables,
      });
  const job = parsed.Job ?? parsed;
  job.Namespace ||= namespace;
  job.ID ||= job.Name;
  if (!job.ID) throw new Error("The job has neither an ID nor a Name.");
  const submission = { Source: source, Format: isJson ? "json" : "hcl2", Variables: variables };
  return { ...(await put<Plan>(jobPath(job, "/plan"), { Job: job, Diff: true })), job, submission, converted };
}

function Review({ plan, back, sent }: { plan: Plan; back: () => void; sent: () => void }) {
  const { job, submission, converted, JobModifyIndex } = plan;
  const allowed = useRights(job.Namespace).has("submit-job", "register-job");
  // The index makes the run fail if somebody changed the job after the plan.
  const run = async () => {
    const path = await withConsent(jobPath(job), plan.Harms);
    if (converted) await storeVariables(converted);
    await put(path, { Job: job, Submission: submission, EnforceIndex: true, JobModifyIndex });
    if (converted) await storeSource(converted);
    sent();
    go(jobLink(job.ID, job.Namespace));
  };
  const losses = converted?.Losses.length ? <span class="lines">{converted.Losses.join("\n")}</span> : undefined;
  return (
    <Card
      title={`Plan for ${job.ID} in namespace ${job.Namespace}`}
      actions={
        <>
          <button onClick={back}>Back</button>
          <Action label="Run" kind="primary" allowed={allowed} run={run} />
        </>
      }
    >
      {converted?.exists && <Notice tone="warn">This updates the project {job.ID}.</Notice>}
      {plan.Harms && <HarmList harms={plan.Harms} />}
      {losses && <Notice tone="warn">{losses}</Notice>}
      {plan.FailedTGAllocs ? (
        <WhyUnplaced job={job} failures={plan.FailedTGAllocs} />
      ) : (
        <Notice tone="good">All allocations can be placed.</Notice>
      )}
      {plan.Warnings && (
        <Notice tone="warn">
          <span class="lines">{plan.Warnings}</span>
        </Notice>
      )}
      {converted && converted.Notes.length > 0 && (
        <Notice tone="warn">
          <span class="lines">{converted.Notes.join("\n")}</span>
        </Notice>
      )}
      {plan.Diff.TaskGroups?.filter((group) => group.Updates).map((group) => (
        <p>
          <strong>{group.Name}</strong>:{" "}
          {Object.entries(group.Updates ?? {})
            .map(([what, count]) => `${count} ${what}`)
            .join(", ")}
        </p>
      ))}
      <Changes diff={plan.Diff} />
    </Card>
  );
}

export default function RunJob({ path: [named = "", tab] }: PageProps) {
  const editing = tab === "edit";
  const { ID, Namespace } = useNamespacedName(named);
  const [form] = useParameter("form", "file");
  const spaces = useNamespaceNames();
  const [chosen] = useParameter("namespace", spaces[0] ?? "default");
  const namespace = editing ? Namespace : chosen;
  const allowed = useRights(namespace).has("submit-job", "plan-job");
  const [stored, setStored] = useState<Draft>({ source: editing ? "" : EXAMPLE, variables: "" });
  const unsaved = useDraft<Draft>(editing ? `job ${ID}@${Namespace} ${form}` : "job");
  const draft = unsaved.typed ?? stored;
  const [result, setResult] = useState<{ plan?: Plan; error?: string }>({});
  const fail = (error: unknown) => setResult({ error: messageOf(error) });
  useEffect(() => {
    if (editing) draftOf({ ID, Namespace }, form).then(setStored, fail);
  }, [editing, ID, Namespace, form]);
  const edit = (change: Partial<Draft>) => unsaved.keep({ ...draft, ...change });
  const ofCompose = isCompose(draft.source);
  const showPlan = () =>
    makePlan({ project: editing ? ID : "", ...draft }, namespace).then((plan) => setResult({ plan }), fail);
  const above: [string, string][] = editing
    ? [
        ["Jobs", "jobs"],
        [ID, jobLink(ID, Namespace)],
      ]
    : [["Jobs", "jobs"]];
  const actions = (
    <>
      <label class="button">
        Open a file
        <input
          class="unseen"
          type="file"
          onChange={(e) => e.currentTarget.files?.[0]?.text().then((source) => edit({ source }), fail)}
        />
      </label>
      {editing ? (
        <Choice name="form" label="Form" options={["file", "JSON"]} />
      ) : (
        <Choice name="namespace" label="Namespace" options={spaces} />
      )}
      <Action label="Plan" kind="primary" allowed={allowed} run={showPlan} />
    </>
  );
  return (
    <Page title={editing ? `Edit ${ID}` : "Run a job"} above={above}>
      {result.plan?.Warnings && <MissingRights job={result.plan.job} planned onGranted={showPlan} />}
      {result.plan && <Review plan={result.plan} back={() => setResult({})} sent={unsaved.discard} />}
      <div hidden={!!result.plan}>
        <ResumedDraft of={unsaved} />
        {draft.note && <Notice tone="warn">{draft.note}</Notice>}
        {result.error && (
          <div class="notice bad lines id" role="alert">
            {result.error}
          </div>
        )}
        <Card title={ofCompose ? "Compose file" : "Job file"} actions={actions}>
          <Editor label="Job file" value={draft.source} onChange={(source) => edit({ source })} />
          {ofCompose && !editing && (
            <label class="field">
              <span>Project name</span>
              <input
                placeholder="app, or the next free app-N"
                value={draft.project ?? ""}
                onInput={(e) => edit({ project: e.currentTarget.value })}
              />
            </label>
          )}
          <label class="field">
            <span>{ofCompose ? "Variables, as in .env" : "Variables"}</span>
            <textarea
              rows={3}
              spellcheck={false}
              placeholder={ofCompose ? "NAME=value" : 'name = "value"'}
              value={draft.variables}
              onInput={(e) => edit({ variables: e.currentTarget.value })}
            />
          </label>
        </Card>
      </div>
    </Page>
  );
}
