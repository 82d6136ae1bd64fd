import { useEffect, useState } from "preact/hooks";
import { put } from "../api/http";
import { useRights } from "../api/session";
import type { Job } from "../api/types";
import { jobPath } from "../model/job_actions";
import { Action } from "./action";
import { Card, Text } from "./basics";

interface Needed {
  Policies: { Name: string; Rules: string; JobACL: { Group: string; Task: string } }[];
  Intentions: { SourceName: string; DestinationName: string }[];
  Refused?: string[];
  Wide?: string[];
}

interface Props {
  job: Job;
  /** The job is sent along, since the servers do not have this version yet. */
  planned?: boolean;
  onGranted?: () => Promise<unknown>;
}

/** Shows the policies and intentions that a job's text needs in its namespace, and creates them. */
export function MissingRights({ job, planned, onGranted }: Props) {
  const rights = useRights(job.Namespace);
  const [needed, setNeeded] = useState<Needed>();
  const path = jobPath(job, "/rights");
  const draft = planned ? job : undefined;

  // Warnings and conditions do not depend on this answer.
  useEffect(() => {
    put<Needed>(path, { Job: draft }).then(setNeeded, () => setNeeded(undefined));
  }, [path, draft, job.Version]);
  if (!needed || needed.Policies.length + needed.Intentions.length + (needed.Wide?.length ?? 0) === 0) return null;

  const grant = async (Wide: boolean) => {
    if (needed.Policies.length > 0 || Wide) await put(jobPath(job, "/grants"), { Job: draft, Wide });
    for (const intention of needed.Intentions) await put("/v1/connect/intentions", intention);
    setNeeded(undefined);
    await onGranted?.();
  };
  const mayGivePolicies = !needed.Refused?.length && rights.has("submit-job", "register-job");
  const allowed =
    (needed.Policies.length === 0 || mayGivePolicies) &&
    (needed.Intentions.length === 0 || rights.has("operator:write"));

  return (
    <Card
      title="Missing rights"
      actions={
        needed.Policies.length + needed.Intentions.length > 0 && (
          <Action label="Grant" allowed={allowed} run={() => grant(false)} done="The rights were granted" />
        )
      }
    >
      {needed.Policies.map(({ Name, Rules, JobACL }) => (
        <div key={Name}>
          <p>
            A policy for task <strong>{JobACL.Task}</strong> of group <strong>{JobACL.Group}</strong>:
          </p>
          <Text label={`Policy ${Name}`}>{Rules.trimEnd()}</Text>
        </div>
      ))}
      {needed.Intentions.map(({ SourceName, DestinationName }) => (
        <p key={`${SourceName} ${DestinationName}`}>
          An intention that lets <strong>{SourceName}</strong> call <strong>{DestinationName}</strong>.
        </p>
      ))}
      {needed.Refused?.map((clause) => (
        <p key={clause}>Not with your token: {clause}</p>
      ))}
      {needed.Wide?.map((clause) => (
        <p key={clause}>Beyond the job's namespace: {clause}.</p>
      ))}
      {!!needed.Wide?.length && (
        <Action
          label="Grant beyond the namespace"
          kind="danger"
          allowed={rights.has("management")}
          ask="Let the job read what belongs to others?"
          text={<span class="lines">{needed.Wide.join("\n")}</span>}
          run={() => grant(true)}
          done="The rights were granted"
        />
      )}
    </Card>
  );
}
