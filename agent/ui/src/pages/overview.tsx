import { useMemo } from "preact/hooks";
import { useConditions } from "../api/conditions";
import { useJobs, useNodes } from "../api/lists";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import type { Admissions, JobStatus } from "../api/types";
import { plural, sum } from "../format";
import { type JobHealth, needsAttention, nodeStatus, withHealth } from "../model/status";
import { Card, Empty, Loaded, Page, Search, Status } from "../parts/basics";
import { Checklist } from "../parts/checklist";
import { ConditionItems } from "../parts/conditions";
import { ClusterLoad } from "../parts/node_load";
import { NodeMap } from "../parts/node_map";
import { RecentEvents } from "../parts/recent_events";
import { jobLink, useParameter } from "../router";
import { type ClusterHealth, HEALTH_PATH } from "./servers";

const MOST_DECISIONS = 5;

/** What is wrong, and what waits for a person's decision. */
function Attention({ jobs }: { jobs?: (JobStatus & JobHealth)[] }) {
  const live = useConditions();
  const machines =
    useLive<Admissions>(useRights().has("node:read") ? "/v1/netboot/machines" : null, { poll: 5000 }).data?.Waiting ??
    [];
  const problems =
    live.data?.Conditions.filter((one) => one.Severity !== "info" || one.Kind === "service-starting") ?? [];

  const decisions = (jobs ?? [])
    .filter(({ status }) => status === "needs promotion" || status === "paused")
    .slice(0, MOST_DECISIONS)
    .map(({ Name, ID, Namespace, status }) => ({
      name: Name,
      link: jobLink(ID, Namespace),
      text: "Its deployment waits for you.",
      status,
    }));
  if (machines.length > 0)
    decisions.push({
      name: plural(machines.length, "machine"),
      link: "rollouts",
      text: "waiting for admission",
      status: "pending",
    });

  const starting = jobs?.filter(({ status }) => status === "starting").length ?? 0;
  const calm =
    jobs?.length === 0 ? (
      <Empty title="No jobs yet">
        <a href="jobs/run">Run your first job</a> from a file, or <a href="deploy">deploy an image</a>.
      </Empty>
    ) : live.error ? (
      <p>
        <Status of="unknown" /> The cluster's health cannot be read now.
      </p>
    ) : (
      <p>
        <Status of="healthy" /> Nothing needs attention.
        {starting > 0 && ` Still starting: ${plural(starting, "job")}.`}
      </p>
    );
  const feed = (
    <ul class="feed">
      <ConditionItems of={problems} />
      {decisions.map(({ name, link, text, status }) => (
        <li key={link}>
          <span>
            <a class="name" href={link}>
              {name}
            </a>{" "}
            <span class="dim">{text}</span>
          </span>
          <Status of={status} />
        </li>
      ))}
    </ul>
  );

  return (
    <Card title="Needs attention" actions={problems.length > 0 && <a href="health">What to do</a>}>
      <Loaded live={live} what="the cluster's health">
        {() => (problems.length + decisions.length > 0 ? feed : calm)}
      </Loaded>
    </Card>
  );
}

const Figure = ({ link, name, value, of }: { link: string; name: string; value?: number; of?: string }) => (
  <a class="card figure" href={link}>
    <span class="dim">{name}</span>
    <span>
      <b>{value?.toLocaleString("en") ?? "–"}</b> {value !== undefined && <span class="dim">{of}</span>}
    </span>
  </a>
);

export default function Overview() {
  const jobs = useJobs();
  const nodes = useNodes();
  const [search] = useParameter("search");
  const health = useLive<ClusterHealth>(useRights().has("operator:read") ? HEALTH_PATH : null, { poll: 5000 }).data;
  const conditions = useConditions().data?.Conditions;
  const states = useMemo(() => jobs.data && withHealth(jobs.data, conditions), [jobs.data, conditions]);
  const large = jobs.data?.some((job) => job.AllocCounts);
  const active = states?.filter((job) => !job.Stop && job.Status !== "dead");
  return (
    <Page title="Overview">
      <div class="figures">
        <Figure
          link="jobs"
          name="Jobs"
          value={active?.filter(({ status }) => !needsAttention(status) && status !== "starting").length}
          of={`of ${active?.length.toLocaleString("en")} in order`}
        />
        <Figure
          link="jobs"
          name="Allocations"
          value={states && sum(states.map(({ running }) => running))}
          of="running"
        />
        <Figure
          link="clients"
          name="Nodes"
          value={nodes.data?.filter((node) => nodeStatus(node) === "ready").length}
          of={`of ${nodes.data?.length.toLocaleString("en")} ready`}
        />
        <Figure
          link="servers"
          name="Servers"
          value={health?.Servers?.filter((server) => server.Healthy).length}
          of={`of ${health?.Servers?.length} healthy`}
        />
      </div>
      <div class="columns uneven">
        <div>
          <Attention jobs={states} />
          <Checklist />
          <Card title="Cluster map" actions={<Search label={large ? "Find a node" : "Find a node or job"} />}>
            <Loaded live={nodes} what="nodes">
              {(all) =>
                all.length > 0 ? (
                  <NodeMap nodes={all} jobs={jobs.data} search={search} />
                ) : (
                  <Empty title="No nodes yet">
                    Add one under <a href="clients">Nodes</a>.
                  </Empty>
                )
              }
            </Loaded>
          </Card>
        </div>
        <div>
          <ClusterLoad nodes={nodes.data ?? []} />
          <Card title="Recent events">{(jobs.data || jobs.error) && <RecentEvents ofAllocations={!large} />}</Card>
        </div>
      </div>
    </Page>
  );
}
