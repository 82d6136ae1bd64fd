// The names that the ingress serves.
import { api } from "../api/http";
import { useLive } from "../api/live";
import type { Job } from "../api/types";
import { type Ingress, problemOf, type Route } from "../model/ingress";
import { jobLink } from "../router";
import { Empty, Notice, Status } from "./basics";
import { Table } from "./table";

/** The ingress serves only plain host names, so any other stays text. */
function RouteAddress({ route, port }: { route: Route; port: number }) {
  if (!route.Host) return <>A route of {route.Service}</>;

  const url = `https://${route.Host}${port && port !== 443 ? `:${port}` : ""}${route.Path}`;
  if (route.State !== "served") return <span class="id">{url}</span>;
  return (
    <a class="id" href={url} target="_blank" rel="noreferrer">
      {url}
    </a>
  );
}

export function RouteTable({ of }: { of: Ingress }) {
  const rows = of.Jobs.flatMap(({ Routes, ...job }) => Routes.map((route, index) => ({ ...job, ...route, index })));
  const expiry = ({ Probe }: Route) =>
    Probe && Date.parse(Probe.Expires) > 0 && new Date(Probe.Expires).toLocaleDateString();
  const state = (route: Route) => (
    <>
      <Status of={route.State === "served" && problemOf(route) ? "warning" : route.State} />{" "}
      <small>
        {[route.State === "served" && route.Relayed && "relayed", problemOf(route)].filter(Boolean).join("; ")}
      </small>
    </>
  );
  return (
    <Table
      label="List of names"
      rows={rows}
      rowKey={(row) => `${row.Namespace}/${row.JobID}/${row.index}`}
      empty={
        <Empty title="No service asks for a name">
          Give one the tag <code>steppe.https=NAME</code>, or in a Compose file the label{" "}
          <code>steppe.https: NAME:PORT</code>.
        </Empty>
      }
      columns={[
        { name: "Address", cell: (row) => <RouteAddress route={row} port={of.HTTPSPort} />, sort: (row) => row.Host },
        { name: "Job", cell: (row) => <a href={jobLink(row.JobID, row.Namespace)}>{row.JobID}</a> },
        { name: "Service", cell: (row) => row.Service, wide: true },
        { name: "State", cell: state },
        { name: "Certificate ends", cell: expiry, wide: true },
      ]}
    />
  );
}

export function IngressNotice({ job }: { job: Job }) {
  const tags = job.TaskGroups.flatMap((group) => [group, ...group.Tasks])
    .flatMap((owner) => owner.Services ?? [])
    .flatMap((service) => service.Tags ?? []);
  const path = api`/v1/ingress?namespace=${job.Namespace}&job_id=${job.ID}`;
  const asks = !job.Stop && tags.some((tag) => tag.startsWith("steppe.https"));
  const ingress = useLive<Ingress>(asks ? path : null, { poll: 5000 }).data;
  if (!ingress || ingress.Enabled) return null;

  return (
    <Notice tone="warn">
      This job asks for HTTPS, which needs you to <a href="https">enable the ingress</a>.
    </Notice>
  );
}
