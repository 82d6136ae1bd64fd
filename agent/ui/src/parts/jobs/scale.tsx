import { useLive } from "../../api/live";
import { useRights } from "../../api/session";
import type { Deployment, Job, TaskGroup } from "../../api/types";
import { jobPath, scaleGroup } from "../../model/job_actions";
import { Action, type Field, type Values } from "../action";

/** The volumes that all instances on one node would write to. */
function sharedVolumes({ Volumes, Tasks }: TaskGroup): string[] {
  const ofGroup = Object.values(Volumes ?? {}).filter((one) => !one.ReadOnly && !one.PerAlloc);
  const mounts = Tasks.flatMap((task) => task.Config?.mount ?? []);
  const named = mounts.filter((one) => (one.type ?? "volume") === "volume" && !one.readonly);
  return [...new Set([...ofGroup.map((one) => one.Source), ...named.flatMap((one) => one.source ?? [])])];
}

export function Scale({ job, group }: { job: Job; group: TaskGroup }) {
  const allowed = useRights(job.Namespace).has("submit-job", "scale-job");
  const status = useLive<Deployment | null>(jobPath(job, "/deployment")).data?.Status;
  const volumes = sharedVolumes(group).join(", ");
  const hasFixedPort = group.Networks?.some((network) => network.ReservedPorts?.length);
  const beginsSharing = ({ count }: Values) => !!volumes && group.Count <= 1 && Number(count) > 1;

  const fields: Field[] = [
    {
      name: "count",
      label: "Count",
      type: "number",
      value: group.Count,
      required: true,
      hint: hasFixedPort ? "The group has a fixed port, so each instance needs a node of its own." : undefined,
    },
    {
      name: "shares",
      label: `Several instances may write to the data in ${volumes} at once. That destroys most databases.`,
      type: "checkbox",
      when: beginsSharing,
    },
  ];
  const run = async (values: Values) => {
    if (beginsSharing(values) && !values.shares)
      throw new Error(`The instances would share the data in ${volumes}. Tick the box if the program allows that.`);
    await scaleGroup(job, group.Name, Number(values.count));
  };
  return (
    <Action
      label="Scale"
      allowed={allowed}
      ask={`Scale group ${group.Name}`}
      text={(status === "running" || status === "paused") && "A new deployment replaces the one that is under way."}
      fields={fields}
      run={run}
    />
  );
}
