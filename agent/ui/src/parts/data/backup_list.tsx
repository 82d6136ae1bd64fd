// The backups in one repository, and their restore.
import { useEffect, useRef } from "preact/hooks";
import {
  type Backup,
  BACKUP_ROUTE,
  type BackupStatus,
  jobBackupsPath,
  nameOf,
  type Repository,
} from "../../api/backups";
import { api, withQuery } from "../../api/http";
import { useNodes } from "../../api/lists";
import { useLive } from "../../api/live";
import { useRights } from "../../api/session";
import type { Node } from "../../api/types";
import { bytes, shortId } from "../../format";
import { Ago, Card, Empty, Loaded } from "../basics";
import { Table } from "../table";
import { PlannedAction } from "./planned_action";

function Restore({ of, backup, nodes }: { of: Repository; backup: Backup; nodes: Node[] }) {
  const asked = { Instance: (of.HeldInstances?.length ?? 0) > 1 ? "" : of.Instance, BackupID: backup.ID };
  const options = nodes.map((node) => ({ label: `${node.Name} (${shortId(node.ID)})`, value: node.ID }));
  return (
    <PlannedAction
      label="Restore"
      allowed={useRights(of.Namespace).has("submit-job")}
      ask={`Restore ${nameOf(of)} as of ${new Date(backup.Time).toLocaleString()}?`}
      request={{
        path: api`/v1/backups/restore?namespace=${of.Namespace}`,
        plan: { ...asked, PlanJob: of.JobID },
        body: { ...asked, TargetJob: of.JobID },
      }}
      choice={{ name: "NodeID", label: "Node", options: [{ label: "Automatic", value: "" }, ...options] }}
      done="The restore has begun"
    />
  );
}

/** Each read makes the leader run restic, so the list is read again after a backup or a pruning, and else rarely. */
export function BackupList({ of, chosen }: { of: Repository; chosen: boolean }) {
  const query = api`list=true&as_of=${of.Latest?.ID ?? ""}${of.CheckedAt}`;
  const live = useLive<BackupStatus>(withQuery(of.JobID ? jobBackupsPath(of) : BACKUP_ROUTE, query), { poll: 60_000 });
  const ready = (useNodes().data ?? []).filter(
    (node) => node.Status === "ready" && node.SchedulingEligibility === "eligible",
  );

  const card = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (chosen) card.current?.scrollIntoView({ block: "nearest" });
  }, [chosen, of.Path]);

  return (
    <div ref={card}>
      <Card title={`Backups of ${nameOf(of)}`}>
        <Loaded live={live} what="the backups">
          {({ Repositories }) => (
            <Table
              label="List of backups"
              rows={Repositories.find((row) => row.Path === of.Path)?.Backups ?? []}
              rowKey={(b) => b.ID}
              empty={<Empty title="No backups yet" />}
              columns={[
                { name: "Backup", cell: (b) => shortId(b.ID) + (b.FormerNamespace ? " (former namespace)" : "") },
                { name: "Made", cell: (b) => <Ago time={b.Time} /> },
                { name: "Node", cell: (b) => b.NodeName, wide: true },
                { name: "Size", cell: (b) => bytes(b.Bytes) + (b.Partial ? " (partial)" : ""), wide: true },
                { name: "Actions", cell: (b) => of.JobID && <Restore of={of} backup={b} nodes={ready} /> },
              ]}
            />
          )}
        </Loaded>
      </Card>
    </div>
  );
}
