import { useEffect, useState } from "preact/hooks";
import { messageOf } from "../api/http";
import { useNamespaceNames } from "../api/lists";
import { useRights } from "../api/session";
import { isCompose } from "../model/compose_file";
import { type Draft, makePlan, openJob, type Plan } from "../model/job_draft";
import { Action } from "../parts/action";
import { Card, Choice, Notice, Page } from "../parts/basics";
import { ResumedDraft, useDraft } from "../parts/drafts";
import type { EditorProps } from "../parts/editor";
import { Lines, PlanReview } from "../parts/jobs/plan_review";
import { lazy } from "../parts/lazy";
import { MissingRights } from "../parts/missing_rights";
import { jobLink, useNamespacedName, useParameter, type PageProps } from "../router";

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

const NEW_JOB: Draft = { source: EXAMPLE, variables: "" };

/** `ID` is empty for a new job. */
function JobEditor({ ID, namespace, form }: { ID: string; namespace: string; form: string }) {
  const spaces = useNamespaceNames();
  const allowed = useRights(namespace).has("submit-job", "plan-job");
  const [stored, setStored] = useState(ID ? undefined : NEW_JOB);
  const draftName = (of: string) => (ID ? `job ${ID}@${namespace} ${of}` : "job");
  const unsaved = useDraft<Draft>(draftName(form));
  const otherForm = form === "file" ? "JSON" : "file";
  const hasOtherText = !!useDraft(draftName(otherForm)).typed && !!ID;
  const draft = unsaved.typed ?? stored;

  const [result, setResult] = useState<{ plan?: Plan; error?: string }>({});
  const fail = (error: unknown) => setResult({ error: messageOf(error) });
  useEffect(() => {
    if (!ID) return;
    openJob({ ID, Namespace: namespace }, form).then(
      (opened) => setStored({ source: opened.source, variables: opened.variables, opened }),
      fail,
    );
  }, [ID, namespace, form]);

  const failure = result.error && (
    <div class="notice bad lines id" role="alert">
      {result.error}
    </div>
  );
  if (!draft) return <>{failure || <p class="empty loading">Loading…</p>}</>;

  const edit = (change: Partial<Draft>) => unsaved.keep({ ...draft, ...change });
  const ofCompose = isCompose(draft.source);
  const showPlan = () => makePlan(draft, namespace, form).then((plan) => setResult({ plan }), fail);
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
      {ID ? (
        <Choice name="form" label="Form" options={["file", "JSON"]} />
      ) : (
        <Choice name="namespace" label="Namespace" options={spaces} />
      )}
      <Action label="Plan" kind="primary" allowed={allowed} run={showPlan} />
    </>
  );
  return (
    <>
      {result.plan?.Warnings && <MissingRights job={result.plan.job} planned onGranted={showPlan} />}
      {result.plan && <PlanReview plan={result.plan} back={() => setResult({})} sent={unsaved.discard} />}
      <div hidden={!!result.plan}>
        <ResumedDraft of={unsaved} />
        {hasOtherText && (
          <Notice tone="warn">This lacks your unsaved changes to the {otherForm}, which are kept there.</Notice>
        )}
        <Lines tone="warn" of={draft.opened?.notes} />
        {failure}
        <Card title={ofCompose ? "Compose file" : "Job file"} actions={actions}>
          <Editor label="Job file" value={draft.source} onChange={(source) => edit({ source })} />
          {ofCompose && !ID && (
            <label class="field">
              <span>Project name</span>
              <input
                placeholder="the file's name, or the next free app-N"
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
    </>
  );
}

export default function RunJob({ path: [named = "", tab] }: PageProps) {
  const { ID, Namespace } = useNamespacedName(named);
  const [form] = useParameter("form", "file");
  const [chosen] = useParameter("namespace", useNamespaceNames()[0] ?? "default");
  if (tab !== "edit") {
    return (
      <Page title="Run a job" above={[["Jobs", "jobs"]]}>
        <JobEditor key="new" ID="" namespace={chosen} form="file" />
      </Page>
    );
  }

  const link = jobLink(ID, Namespace);
  return (
    <Page
      title={`Edit ${ID}`}
      above={[
        ["Jobs", "jobs"],
        [ID, link],
      ]}
    >
      <JobEditor key={`${link} ${form}`} ID={ID} namespace={Namespace} form={form} />
    </Page>
  );
}
