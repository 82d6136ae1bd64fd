import { useJobs } from "../api/lists";
import { useLive } from "../api/live";
import type { Allocation, Job } from "../api/types";
import { jobPath } from "../model/job_actions";
import { isLive } from "../model/status";
import { jobLink } from "../router";
import { Card, Empty } from "./basics";
import { Logs } from "./logs";

function LiveLogs({ allocs, allowed }: { allocs: Allocation[]; allowed: boolean }) {
  const running = allocs.filter(isLive);
  return <Logs allocs={running.length > 0 ? running : allocs} allowed={allowed} />;
}

/** A periodic or parameterized job has no allocations of its own. */
function LatestRunLogs({ job, allowed }: { job: Job; allowed: boolean }) {
  const jobs = useJobs().data;
  const runs = jobs?.filter((one) => one.ParentID === job.ID && one.Namespace === job.Namespace) ?? [];
  const [latest] = runs.sort((a, b) => b.SubmitTime - a.SubmitTime);
  const allocs = useLive<Allocation[]>(latest ? jobPath(latest, "/allocations") : null, { bulk: true }).data ?? [];
  if (!latest) return <Card>{jobs && <Empty title="No run is listed">Its logs appear here once it runs.</Empty>}</Card>;

  return (
    <>
      <p>
        Latest run: <a href={jobLink(latest.ID, latest.Namespace)}>{latest.ID}</a>
      </p>
      <LiveLogs allocs={allocs} allowed={allowed} />
    </>
  );
}

export function JobLogs({ job, allocs, allowed }: { job: Job; allocs: Allocation[]; allowed: boolean }) {
  const hasRuns = !job.ParentID && Boolean(job.Periodic ?? job.ParameterizedJob);
  return hasRuns ? <LatestRunLogs job={job} allowed={allowed} /> : <LiveLogs allocs={allocs} allowed={allowed} />;
}
