// What a job's page shows of its tasks: their images, and the actions that they define.
import { useState } from "preact/hooks";
import { api } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import type { Allocation, ContainerImage, Job } from "../api/types";
import { shortId } from "../format";
import { Action } from "./action";
import { Card, Digest } from "./basics";
import { lazy } from "./lazy";
import { Table } from "./table";
import type { TerminalProps } from "./terminal";

const Terminal = lazy<TerminalProps>(() => import("./terminal"));

interface Props {
  job: Job;
  allocs: Allocation[];
}

/** Each task, with the allocations of this version in which it runs. */
const tasksOf = ({ job, allocs }: Props) =>
  job.TaskGroups.flatMap((group) =>
    group.Tasks.map((task) => ({
      ...task,
      path: `${group.Name}/${task.Name}`,
      meta: { ...job.Meta, ...group.Meta, ...task.Meta },
      running: allocs.filter(
        (one) =>
          one.TaskGroup === group.Name &&
          one.JobVersion === job.Version &&
          one.TaskStates?.[task.Name]?.State === "running",
      ),
    })),
  );

/** Variables other than the job's meta are known only on a node, and stay as they are. */
const imageName = (image: string, meta: Partial<Record<string, string>>) =>
  image.replace(/\$\{NOMAD_META_(\w+)\}/g, (variable, key: string) => meta[key] ?? variable).split("@")[0];

function RunningDigest({ alloc, task }: { alloc?: Allocation; task: string }) {
  const path = alloc ? api`/v1/client/allocation/${alloc.ID}/images` : null;
  const image = useLive<{ Tasks: Record<string, ContainerImage> }>(path, { poll: 15_000 }).data?.Tasks[task];
  return image ? <Digest of={image.Digest || image.ID} /> : <span class="dim">–</span>;
}

export function JobImages(props: Props) {
  const rows = tasksOf(props).filter((task) => typeof task.Config?.image === "string");
  if (rows.length === 0) return null;

  return (
    <Card title="Images">
      <Table
        label="List of images"
        rows={rows}
        rowKey={(task) => task.path}
        empty={null}
        columns={[
          { name: "Task", cell: (task) => task.path },
          { name: "Image", cell: (task) => imageName(String(task.Config?.image), task.meta) },
          { name: "Running digest", cell: (task) => <RunningDigest alloc={task.running[0]} task={task.Name} /> },
        ]}
      />
    </Card>
  );
}

export function TaskActions(props: Props) {
  const allowed = useRights(props.job.Namespace).has("alloc-exec");
  const [opened, open] = useState<TerminalProps & { at: number }>();
  const rows = tasksOf(props).flatMap((task) => (task.Actions ?? []).map((action) => ({ ...action, task })));
  if (rows.length === 0) return null;

  const place = (alloc: Allocation) => `${shortId(alloc.ID)} on ${alloc.NodeName}`;
  const button = ({ Name, task }: (typeof rows)[number]) =>
    task.running.length === 0 ? (
      <span class="dim">not running</span>
    ) : (
      <Action
        label="Run"
        allowed={allowed}
        ask={`Run ${Name}?`}
        fields={[{ name: "where", label: "Allocation", options: task.running.map(place) }]}
        run={async ({ where }) => {
          const alloc = task.running.find((one) => place(one) === where)?.ID ?? "";
          open({ alloc, task: task.Name, command: Name, actionOf: props.job.ID, at: Date.now() });
        }}
      />
    );

  return (
    <Card title="Actions" actions={opened && <button onClick={() => open(undefined)}>Close the output</button>}>
      <Table
        label="List of actions"
        rows={rows}
        rowKey={(one) => `${one.task.path} ${one.Name}`}
        empty={null}
        columns={[
          { name: "Name", cell: (one) => one.Name },
          { name: "Task", cell: (one) => one.task.path },
          {
            name: "Command",
            cell: (one) => <span class="id">{[one.Command, ...(one.Args ?? [])].join(" ")}</span>,
            wide: true,
          },
          { name: "Actions", cell: button },
        ]}
      />
      {opened && <Terminal key={opened.at} {...opened} />}
    </Card>
  );
}
