import { useMemo } from "preact/hooks";
import { useJobs, useNodes } from "../api/lists";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import type { Admissions, JobStatus, Node, Rollout } from "../api/types";
import { plural, sum } from "../format";
import { type JobHealth, jobHealth, needsAttention, nodeStatus, toneOf } from "../model/status";
import { Card, Empty, Loaded, Page, Search, Status } from "../parts/basics";
import { NodeMap } from "../parts/node_map";
import { RecentEvents } from "../parts/recent_events";
import { jobLink, nodeLink, useParameter } from "../router";
import { type ClusterHealth, HEALTH_PATH } from "./servers";

interface Problem {
  status: string;
  name: string;
  link: string;
  text: string;
}
const MOST_PROBLEMS = 8;

function jobProblem({ job, status, running, wanted }: JobHealth & { job: JobStatus }): Problem {
  const texts: Record<string, string> = {
    unplaced: "no node can take it",
    "needs promotion": "its canaries wait for you",
    failed: "it ended with failures",
  };
  const text = texts[status] ?? `${running}${wanted === undefined ? "" : ` of ${wanted}`} running`;
  return { status, name: job.Name, link: jobLink(job.ID, job.Namespace), text };
}

const nodeProblems = (nodes: Node[]): Problem[] =>
  nodes
    .filter((node) => node.Status === "down" || node.Status === "disconnected")
    .map((node) => ({ status: node.Status, name: node.Name, link: nodeLink(node.ID), text: "it sends no heartbeats" }));

function useClusterProblems(health?: ClusterHealth): Problem[] {
  const rights = useRights();
  const rollouts = useLive<Rollout[]>(rights.has("operator:read") ? "/v1/rollouts" : null, { poll: 5000 }).data ?? [];
  const waiting =
    useLive<Admissions>(rights.has("node:read") ? "/v1/netboot/machines" : null, { poll: 5000 }).data?.Waiting ?? [];
  return [
    ...(health?.Servers ?? [])
      .filter((server) => !server.Healthy)
      .map((server) => ({
        status: "unhealthy",
        name: server.Name,
        link: "servers",
        text: "this server does not keep up with the leader",
      })),
    ...rollouts
      .filter((one) => one.Status === "paused")
      .map((one) => ({
        status: "paused",
        name: `Rollout of ${one.Version}`,
        link: `rollouts/${one.ID}`,
        text: one.StatusDescription,
      })),
    ...(waiting.length > 0
      ? [
          {
            status: "pending",
            name: plural(waiting.length, "machine"),
            link: "rollouts",
            text: "waiting for admission",
          },
        ]
      : []),
  ];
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
  const states = useMemo(() => jobs.data?.map((job) => ({ job, ...jobHealth(job) })), [jobs.data]);
  const active = states?.filter(({ job }) => !job.Stop && job.Status !== "dead");
  const problems = [
    ...useClusterProblems(health),
    ...nodeProblems(nodes.data ?? []),
    ...(states ?? []).filter(({ status }) => needsAttention(status)).map(jobProblem),
  ].sort((a, b) => Number(toneOf(b.status) === "bad") - Number(toneOf(a.status) === "bad"));
  return (
    <Page title="Overview">
      <div class="figures">
        <Figure
          link="jobs"
          name="Jobs"
          value={active?.filter(({ status }) => !needsAttention(status)).length}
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
          <Card title="Needs attention">
            {problems.length === 0 ? (
              <Loaded live={jobs} what="jobs">
                {(all) =>
                  all.length > 0 ? (
                    <p>
                      <Status of="healthy" /> Nothing needs attention.
                    </p>
                  ) : (
                    <Empty title="No jobs yet">
                      <a href="jobs/run">Run your first job</a>.
                    </Empty>
                  )
                }
              </Loaded>
            ) : (
              <ul class="feed">
                {problems.slice(0, MOST_PROBLEMS).map(({ status, name, link, text }) => (
                  <li key={link + name}>
                    <span>
                      <a class="name" href={link}>
                        {name}
                      </a>{" "}
                      <span class="dim">{text}</span>
                    </span>
                    <Status of={status} />
                  </li>
                ))}
                {problems.length > MOST_PROBLEMS && (
                  <li>
                    <span>
                      {problems.length - MOST_PROBLEMS} more in <a href="jobs?sort=Status">jobs</a> and{" "}
                      <a href="clients?sort=Status">nodes</a>
                    </span>
                  </li>
                )}
              </ul>
            )}
          </Card>
          <Card title="Cluster map" actions={<Search label="Find a node or job" />}>
            <Loaded live={nodes} what="nodes">
              {(all) =>
                all.length > 0 ? (
                  <NodeMap nodes={all} jobs={jobs.data} search={search} />
                ) : (
                  <Empty title="No nodes yet">
                    Start one with <code>steppe agent -client -servers ADDRESS</code>.
                  </Empty>
                )
              }
            </Loaded>
          </Card>
        </div>
        <Card title="Recent events">
          <RecentEvents />
        </Card>
      </div>
    </Page>
  );
}
