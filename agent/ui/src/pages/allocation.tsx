import { useState } from "preact/hooks";
import { api, put } from "../api/http";
import { useLive } from "../api/live";
import { useJobInstances, useUnhealthyAllocations } from "../api/services";
import { useRights } from "../api/session";
import type { Allocation, ContainerImage, History } from "../api/types";
import { shortId } from "../format";
import { hasCompleted, allocationStatus, isLive, isPaused, TASK_PAUSED } from "../model/status";
import { Action, valuesOf } from "../parts/action";
import { Ago, Card, Choice, Digest, Empty, Facts, Loaded, Page, Status, Tabs } from "../parts/basics";
import { TaskDownload } from "../parts/downloads";
import { Files } from "../parts/files";
import { Instances } from "../parts/instances";
import { lazy } from "../parts/lazy";
import { Logs } from "../parts/logs";
import { Table } from "../parts/table";
import type { TerminalProps } from "../parts/terminal";
import { Usage } from "../parts/usage";
import { WhyFailing } from "../parts/why";
import { allocationLink, jobLink, nodeLink, useParameter, type PageProps } from "../router";

const Terminal = lazy<TerminalProps>(() => import("../parts/terminal"));

function Shell({ alloc }: { alloc: Allocation }) {
  const allowed = useRights(alloc.Namespace).has("alloc-exec");
  const tasks = Object.entries(alloc.TaskStates ?? {})
    .filter(([, state]) => state.State === "running")
    .map(([name]) => name);
  const [task] = useParameter("task", tasks[0]);
  const [opened, open] = useState<{ task: string; command: string; count: number }>();
  if (!allowed)
    return (
      <Card>
        <Empty title="You may not open a terminal">Your token needs the capability alloc-exec.</Empty>
      </Card>
    );
  if (tasks.length === 0 && !opened)
    return (
      <Card>
        <Empty title="No task is running">A terminal runs inside a running task.</Empty>
      </Card>
    );
  const connect = (form: HTMLFormElement) =>
    open({ task, command: valuesOf(form)["command"] ?? "", count: (opened?.count ?? 0) + 1 });
  return (
    <Card>
      <form
        class="row tools"
        onSubmit={(event) => {
          event.preventDefault();
          connect(event.currentTarget);
        }}
      >
        <Choice name="task" label="Task" options={tasks} />
        <input type="text" name="command" aria-label="Command" defaultValue="/bin/sh" required spellcheck={false} />
        <button class="primary">{opened ? "Reconnect" : "Connect"}</button>
      </form>
      {opened ? (
        <>
          <Terminal key={opened.count} alloc={alloc.ID} task={opened.task} command={opened.command} />
          <small>Shift+Tab leaves the terminal.</small>
        </>
      ) : (
        <Empty title="Run a command inside the task">It sees the task's files and environment.</Empty>
      )}
    </Card>
  );
}

function ImageFacts({ image }: { image: ContainerImage }) {
  const shown = <Digest of={image.Digest || image.ID} />;
  return <Facts of={{ Image: image.Name.split("@")[0], [image.Digest ? "Digest" : "Image ID"]: shown }} />;
}

function Summary({ alloc }: { alloc: Allocation }) {
  const history = useLive<Record<string, History>>(
    isLive(alloc) ? api`/v1/client/allocation/${alloc.ID}/stats/history` : null,
    { poll: 5000 },
  ).data;
  const images = useLive<{ Tasks: Record<string, ContainerImage> }>(
    alloc.ClientStatus === "running" ? api`/v1/client/allocation/${alloc.ID}/images` : null,
    { poll: 15000 },
  ).data?.Tasks;
  const instances = useJobInstances({ ID: alloc.JobID, Namespace: alloc.Namespace }).data?.filter(
    (one) => one.AllocID === alloc.ID,
  );
  const other = (id?: string) =>
    id && (
      <a class="id" href={allocationLink(id)}>
        {shortId(id)}
      </a>
    );
  const ports = alloc.AllocatedResources?.Shared.Ports?.map((port) => `${port.Label} ${port.HostIP}:${port.Value}`);
  return (
    <>
      <WhyFailing allocs={[alloc]} />
      <Card>
        <Facts
          of={{
            ID: <span class="id">{shortId(alloc.ID)}</span>,
            Node: <a href={nodeLink(alloc.NodeID)}>{alloc.NodeName}</a>,
            "Job version": alloc.Job?.Version,
            Ports: ports?.join(", "),
            Created: <Ago time={alloc.CreateTime} />,
            Replaces: other(alloc.PreviousAllocation),
            "Replaced by": other(alloc.NextAllocation),
            "Stopped because": alloc.DesiredDescription,
          }}
        />
      </Card>
      {!!instances?.length && (
        <Card title="Services">
          <Instances instances={instances} of="job" />
        </Card>
      )}
      {Object.entries(alloc.TaskStates ?? {}).map(([name, state]) => {
        const reserved = alloc.AllocatedResources?.Tasks?.[name];
        const image = images?.[name];
        const status = isPaused(state) ? TASK_PAUSED : hasCompleted(alloc) ? "completed" : state.State;
        return (
          <Card key={name} title={`Task ${name}`} actions={<Status of={state.Failed ? "failed" : status} />}>
            {image && <ImageFacts image={image} />}
            <TaskDownload alloc={alloc} state={state} />
            {state.State === "running" && (
              <Usage
                history={history?.[name]}
                week={api`/v1/client/allocation/${alloc.ID}/stats/week`}
                task={name}
                mhz={reserved?.Cpu.CpuShares ?? 0}
                memoryMib={reserved?.Memory.MemoryMB ?? 0}
              />
            )}
            <Table
              label={`Events of ${name}`}
              rows={state.Events?.toReversed() ?? []}
              rowKey={(e) => `${e.Time} ${e.Type}`}
              empty={null}
              columns={[
                { name: "Time", cell: (e) => <Ago time={e.Time} /> },
                { name: "Event", cell: (e) => e.Type },
                { name: "Description", cell: (e) => e.DisplayMessage },
              ]}
            />
          </Card>
        );
      })}
    </>
  );
}

function AllocationActions({ alloc }: { alloc: Allocation }) {
  const allowed = useRights(alloc.Namespace).has("alloc-lifecycle");
  return (
    <>
      <Action
        label="Restart"
        allowed={allowed}
        ask={`Restart ${alloc.Name}?`}
        text="Its running tasks restart on the same node."
        run={() => put(api`/v1/client/allocation/${alloc.ID}/restart`, {})}
        done="The tasks restart."
      />
      <Action
        label="Stop"
        kind="danger"
        allowed={allowed}
        ask={`Stop ${alloc.Name}?`}
        text="The scheduler places a new allocation instead."
        run={() => put(api`/v1/allocation/${alloc.ID}/stop`)}
        done="The allocation stops."
      />
    </>
  );
}

export default function AllocationPage({ path: [id = "", ...rest] }: PageProps) {
  const live = useLive<Allocation>(api`/v1/allocation/${id}`);
  const { data } = live;
  const rights = useRights(data?.Namespace);
  const unhealthy = useUnhealthyAllocations(data && { ID: data.JobID, Namespace: data.Namespace });
  // Nomad's links name a task before the tab, and call the files "fs".
  const tab = rest.includes("fs")
    ? "files"
    : (["logs", "files", "terminal"].find((name) => name === rest.at(-1)) ?? "");
  return (
    <Page
      title={data?.Name ?? shortId(id)}
      above={
        data
          ? [
              ["Jobs", "jobs"],
              [data.JobID, jobLink(data.JobID, data.Namespace)],
            ]
          : [["Jobs", "jobs"]]
      }
      status={data && allocationStatus(data, unhealthy)}
      actions={data && isLive(data) && <AllocationActions alloc={data} />}
    >
      <Tabs at={allocationLink(id)} names={["Overview", "Logs", "Files", "Terminal"]} current={tab} />
      <Loaded live={live} what="this allocation">
        {(alloc) => (
          <>
            {tab === "" && <Summary alloc={alloc} />}
            {tab === "logs" && <Logs allocs={[alloc]} allowed={rights.has("read-logs", "read-fs")} />}
            {tab === "files" && <Files alloc={alloc.ID} />}
            {tab === "terminal" && <Shell alloc={alloc} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}
