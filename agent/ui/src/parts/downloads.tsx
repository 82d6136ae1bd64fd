// The artifacts and images that tasks are waiting for.
import type { Allocation, TaskState } from "../api/types";
import { bytes } from "../format";
import { allocationLink } from "../router";
import { Ago, Bar, Card } from "./basics";
import { Table } from "./table";

interface Download {
  subject: string;
  arrived: number;
  /** 0: not known. */
  total: number;
  time: number;
}

function downloadOf(state: TaskState): Download | undefined {
  const event = state.Events?.at(-1);
  const details = event?.Details;
  if (state.State !== "pending" || !event || details?.["download_arrived_bytes"] === undefined) return;

  return {
    subject: details["download_subject"] ?? "Download",
    arrived: Number(details["download_arrived_bytes"]),
    total: Number(details["download_total_bytes"] ?? 0),
    time: event.Time,
  };
}

const waits = (alloc: Allocation) =>
  alloc.DesiredStatus === "run" && ["pending", "running"].includes(alloc.ClientStatus);

function amount({ arrived, total }: Download) {
  if (total === 0) return bytes(arrived);
  return `${bytes(arrived)} of ${bytes(total)} (${Math.floor(100 * Math.min(1, arrived / total))} %)`;
}

const DownloadBar = ({ download }: { download: Download }) =>
  download.total > 0 ? <Bar total={download.total} parts={[["busy", download.arrived]]} /> : <span />;

export function TaskDownload({ alloc, state }: { alloc: Allocation; state: TaskState }) {
  const download = waits(alloc) ? downloadOf(state) : undefined;
  if (!download) return null;

  return (
    <div class="progress">
      <span>Downloading</span>
      <DownloadBar download={download} />
      <span class="dim">{amount(download)}</span>
    </div>
  );
}

export function JobDownloads({ allocs }: { allocs: Allocation[] }) {
  const rows = allocs.filter(waits).flatMap((alloc) =>
    Object.entries(alloc.TaskStates ?? {}).flatMap(([task, state]) => {
      const download = downloadOf(state);
      return download ? [{ alloc, task, download }] : [];
    }),
  );
  if (rows.length === 0) return null;

  return (
    <Card title="Downloads">
      <Table
        label="Tasks that download"
        rows={rows}
        rowKey={(row) => `${row.alloc.ID} ${row.task}`}
        empty={null}
        columns={[
          { name: "Node", cell: (row) => <a href={allocationLink(row.alloc.ID)}>{row.alloc.NodeName}</a> },
          { name: "Task", cell: (row) => row.task },
          { name: "Kind", cell: (row) => row.download.subject, wide: true },
          {
            name: "Progress",
            cell: (row) => (
              <span class="meter">
                <DownloadBar download={row.download} />
                {amount(row.download)}
              </span>
            ),
          },
          { name: "Reported", cell: (row) => <Ago time={row.download.time} />, wide: true },
        ]}
      />
    </Card>
  );
}
