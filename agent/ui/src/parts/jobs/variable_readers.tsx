// The jobs that read a variable, and the restart of those that hold an old value.
import { useLive } from "../../api/live";
import { useRights } from "../../api/session";
import type { Variable } from "../../api/types";
import { restartJob } from "../../model/job_actions";
import { readersRoute, type VariableReader } from "../../model/variables";
import { jobLink } from "../../router";
import { Action } from "../action";
import { Card, Notice, Status } from "../basics";

export const useReaders = (variable: Pick<Variable, "Namespace" | "Path">) =>
  useLive<{ Readers: VariableReader[] }>(readersRoute(variable), { poll: 3000 });

const linkOf = (reader: VariableReader) => jobLink(reader.JobID, reader.Namespace);

function OldValue({ reader }: { reader: VariableReader }) {
  const { JobID, Namespace, OutdatedTasks } = reader;
  const allowed = useRights(Namespace).has("alloc-lifecycle");
  return (
    <Notice tone="warn">
      <div class="row">
        <span>
          These tasks of <a href={linkOf(reader)}>{JobID}</a> hold an old value until they restart:{" "}
          {OutdatedTasks.join(", ")}.
        </span>
        <Action
          label="Restart"
          allowed={allowed}
          ask={`Restart ${JobID}?`}
          text="Its allocations restart in place, each when the one before is healthy again."
          run={() => restartJob({ ID: JobID, Namespace })}
          done="The restart has begun."
        />
      </div>
    </Notice>
  );
}

export const OldValues = ({ readers }: { readers: VariableReader[] }) => (
  <>
    {readers
      .filter((one) => one.OutdatedTasks.length > 0)
      .map((one) => (
        <OldValue key={linkOf(one)} reader={one} />
      ))}
  </>
);

export const Readers = ({ readers }: { readers: VariableReader[] }) => (
  <Card title="Used by">
    {readers.map((one) => (
      <p key={linkOf(one)}>
        <a href={linkOf(one)}>{one.JobID}</a> {one.Stopped && <Status of="stopped" />}{" "}
        {one.ProjectItems.length > 0 && (
          <>
            reads {one.ProjectItems.join(", ")}. Any other item is for a revert. The{" "}
            <a href={`${linkOf(one)}/edit`}>project's editor</a> has the same values in its .env.
          </>
        )}
      </p>
    ))}
    {readers.length === 0 && <p class="dim">No job that you may read names this variable.</p>}
  </Card>
);

/** For the question before a deletion. */
export function LossOfReaders({ variable }: { variable: Variable }) {
  const { data, error } = useReaders(variable);
  if (!data) return <>{error ? `It is unknown which jobs use it: ${error.message}.` : "Looking for its jobs…"}</>;
  if (data.Readers.length === 0) return null;

  const jobs = data.Readers.map((one) => one.JobID).join(", ");
  return <strong>It is used by {jobs}. A task that needs it cannot start or restart without it.</strong>;
}
