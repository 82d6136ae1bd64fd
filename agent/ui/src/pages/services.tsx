import { api } from "../api/http";
import { useLive } from "../api/live";
import { type Instance, WITH_HEALTH } from "../api/services";
import { useRights } from "../api/session";
import type { List } from "../api/types";
import { matches } from "../format";
import { Bar, Card, Empty, Loaded, Page, Search, Status, Tabs } from "../parts/basics";
import { Instances } from "../parts/instances";
import { Intentions } from "../parts/intentions";
import { Table } from "../parts/table";
import { serviceLink, useNamespacedName, useParameter, type PageProps } from "../router";

interface Stub {
  ServiceName: string;
  Tags: string[];
  Instances: number;
  Critical?: number;
}

const statusOf = (total: number, critical = 0) => (critical === total ? "down" : critical ? "degraded" : "passing");

const Passing = ({ Instances: total, Critical = 0 }: Stub) => (
  <span class="meter">
    <Bar
      total={total}
      parts={[
        ["good", total - Critical],
        ["bad", Critical],
      ]}
    />
    {total - Critical}/{total}
  </span>
);

function ServiceList() {
  const live = useLive<{ Namespace: string; Services: Stub[] }[]>(`/v1/services?namespace=*${WITH_HEALTH}`);
  const [search] = useParameter("search");
  const all = live.data?.flatMap(({ Namespace, Services }) => Services.map((one) => ({ Namespace, ...one }))) ?? [];
  return (
    <Card>
      <div class="row tools">
        <Search label="Search names and tags" />
      </div>
      <Loaded live={live} what="services">
        {() => (
          <Table
            label="List of services"
            rows={all.filter((s) => matches(search, s.ServiceName, s.Namespace, ...s.Tags))}
            rowKey={(s) => `${s.Namespace} ${s.ServiceName}`}
            order="Name"
            empty={
              all.length > 0 ? (
                <Empty title="No service matches" />
              ) : (
                <Empty title="No services">
                  Add a <code>service</code> block to a job.
                </Empty>
              )
            }
            columns={[
              {
                name: "Name",
                cell: (s) => (
                  <a class="name" href={serviceLink(s.ServiceName, s.Namespace)}>
                    {s.ServiceName}
                  </a>
                ),
                sort: (s) => s.ServiceName,
              },
              {
                name: "Status",
                cell: (s) => <Status of={statusOf(s.Instances, s.Critical)} />,
                sort: (s) => statusOf(s.Instances, s.Critical),
              },
              { name: "Passing", cell: (s) => <Passing {...s} /> },
              { name: "Namespace", cell: (s) => s.Namespace, sort: (s) => s.Namespace, wide: true },
              { name: "Tags", cell: (s) => s.Tags.join(", "), wide: true },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

function Service({ named }: { named: string }) {
  const { ID: name, Namespace } = useNamespacedName(named);
  const live = useLive<List<Instance>>(api`/v1/service/${name}?namespace=${Namespace}` + WITH_HEALTH);
  const critical = live.data?.filter((one) => one.Status === "critical").length;
  const rights = useRights();
  return (
    <Page
      title={name}
      above={[["Services", "services"]]}
      status={live.data ? statusOf(live.data.length, critical) : ""}
    >
      <Card title="Instances">
        <Loaded live={live} what="this service">
          {(all) => <Instances instances={all ?? []} of="service" />}
        </Loaded>
      </Card>
      {rights.has("operator:read") && <Intentions service={name} />}
    </Page>
  );
}

export default function Services({ path: [tab = ""] }: PageProps) {
  if (tab && tab !== "intentions") return <Service named={tab} />;
  return (
    <Page title="Services">
      <Tabs at="services" names={["All services", "Intentions"]} current={tab} />
      {tab ? <Intentions /> : <ServiceList />}
    </Page>
  );
}
