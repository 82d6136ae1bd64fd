// The question before a job is purged: what goes with it, and what stays.
import { api } from "../../api/http";
import { useLive } from "../../api/live";
import { useJobOverview } from "../../api/overview";
import { useRights } from "../../api/session";
import { get } from "../../api/socket";
import type { Job, Variable } from "../../api/types";
import { stopJob } from "../../model/job_actions";
import { deleteVariable, readersRoute, type VariableReader } from "../../model/variables";
import { go } from "../../router";
import { Action, type Values } from "../action";

/** Those at the job's own paths, among them a project's Compose file and .env. Undefined until they are read. */
function useOwnVariables({ ID, Namespace }: Job) {
  const own = `nomad/jobs/${ID}`;
  const { data, error } = useLive<Variable[]>(api`/v1/vars?namespace=${Namespace}&prefix=${own}`);
  return (data ?? (error && []))?.filter(({ Path }) => Path === own || Path.startsWith(`${own}/`));
}

async function requireNoOtherReader(variable: Variable, job: Job) {
  const { Readers } = await get<{ Readers: VariableReader[] }>(readersRoute(variable));
  const other = Readers.find((one) => one.JobID !== job.ID || one.Namespace !== job.Namespace);
  if (other) throw new Error(`The job ${other.JobID} uses ${variable.Path} too. Purge without deleting the secrets.`);
}

function WhatStays({ job }: { job: Job }) {
  const paths = useOwnVariables(job)?.map((one) => one.Path) ?? [];
  const places = useJobOverview(job).data?.Data.map((one) => one.Place) ?? [];
  return (
    <>
      Its definition and all its versions are removed for good.
      {places.length > 0 && ` Its data stays, and a job of the same name finds it again: ${places.join("; ")}.`}
      {paths.length > 0 && ` Its secrets stay under Variables, unless you delete them here: ${paths.join(", ")}.`}
    </>
  );
}

export function Purge({ job }: { job: Job }) {
  const allowed = useRights(job.Namespace).has("submit-job", "purge-job");
  const variables = useOwnVariables(job);
  if (!variables) return null;

  const run = async ({ secrets }: Values) => {
    const doomed = secrets ? variables : [];
    for (const variable of doomed) await requireNoOtherReader(variable, job);
    for (const variable of doomed) await deleteVariable(variable);
    await stopJob(job, true);
    go("jobs");
  };
  const label = "Delete its secrets too. Data that they protect may be of no use without them.";
  return (
    <Action
      label="Purge"
      kind="danger"
      allowed={allowed}
      ask={`Purge ${job.Name}?`}
      text={<WhatStays job={job} />}
      fields={variables.length > 0 ? [{ name: "secrets", label, type: "checkbox" }] : []}
      run={run}
    />
  );
}
