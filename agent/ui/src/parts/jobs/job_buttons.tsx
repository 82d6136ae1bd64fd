// The buttons at the top of a job's page.
import { put } from "../../api/http";
import { useJobs } from "../../api/lists";
import { useRights } from "../../api/session";
import type { Job } from "../../api/types";
import { plural, toBase64 } from "../../format";
import { isLiveRunOf, jobPath, launches, restartJob, startJob, stopJob } from "../../model/job_actions";
import { go, jobLink } from "../../router";
import { Action, type Field, type Values } from "../action";
import { Purge } from "./purge";

function Dispatch({ job }: { job: Job }) {
  const allowed = useRights(job.Namespace).has("dispatch-job");
  const { MetaRequired, MetaOptional, Payload } = job.ParameterizedJob ?? {};
  const keys = [...(MetaRequired ?? []), ...(MetaOptional ?? [])];
  const fields: Field[] = keys.map((key) => ({
    name: `meta ${key}`,
    label: key,
    required: MetaRequired?.includes(key),
  }));
  if (Payload !== "forbidden")
    fields.push({ name: "payload", label: "Payload", type: "lines", required: Payload === "required" });
  const run = async (values: Values) => {
    const Meta = Object.fromEntries(keys.map((key) => [key, values[`meta ${key}`]]).filter(([, value]) => value));
    const answer = await put<{ DispatchedJobID: string }>(jobPath(job, "/dispatch"), {
      Meta,
      Payload: toBase64(values["payload"] ?? ""),
    });
    go(jobLink(answer.DispatchedJobID, job.Namespace));
  };
  return (
    <Action label="Dispatch" kind="primary" allowed={allowed} ask={`Dispatch ${job.Name}`} fields={fields} run={run} />
  );
}

export function JobButtons({ job }: { job: Job }) {
  const rights = useRights(job.Namespace);
  const may = (capability: string) => rights.has("submit-job", capability);
  const runs = useJobs().data?.filter(isLiveRunOf(job)).length ?? 0;
  const overlaps = runs > 0 && job.Periodic?.ProhibitOverlap;
  const edit = (
    <Action label="Edit" allowed={may("plan-job")} run={async () => go(`${jobLink(job.ID, job.Namespace)}/edit`)} />
  );
  if (job.Stop) {
    return (
      <>
        {edit}
        <Action
          label="Start"
          kind="primary"
          allowed={may("register-job")}
          run={() => startJob(job)}
          done="The job was started."
        />
        <Purge job={job} />
      </>
    );
  }

  const effect = launches(job)
    ? `It launches no more runs${runs > 0 ? `, and ${plural(runs, "unfinished run")} will be stopped` : ""}.`
    : "All its allocations stop.";
  return (
    <>
      {job.ParameterizedJob && !job.Dispatched && <Dispatch job={job} />}
      {job.Periodic && (
        <Action
          label="Launch now"
          allowed={may("force-periodic-job") || may("dispatch-job")}
          ask={overlaps ? `Launch ${job.Name} beside its last run?` : undefined}
          text="The job prohibits overlap, and a run has not ended. Both would run at once."
          run={() => put(jobPath(job, "/periodic/force"))}
          done="The job was launched."
        />
      )}
      {edit}
      {!launches(job) && (
        <Action
          label="Restart"
          allowed={rights.has("alloc-lifecycle")}
          ask={`Restart ${job.Name}?`}
          text="Its allocations restart in place, each when the one before is healthy again. You can close this page."
          run={() => restartJob(job)}
          done="The restart has begun."
        />
      )}
      <Action
        label="Stop"
        kind="danger"
        allowed={may("deregister-job")}
        ask={`Stop ${job.Name}?`}
        text={`${effect} You can start it again later.`}
        run={() => stopJob(job)}
        done="The job was stopped."
      />
    </>
  );
}
