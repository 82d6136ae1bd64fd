import { useLive } from "../api/live";
import type { List } from "../api/types";
import { Card, Empty, Loaded, Page } from "../parts/basics";
import { Table } from "../parts/table";

export default function Services() {
  const live = useLive<{ Namespace: string; Services: { ServiceName: string; Tags: List<string> }[] }[]>(
    "/v1/services?namespace=*&provider=all",
  );
  return (
    <Page title="Services">
      <Card>
        <Loaded live={live} what="services">
          {(spaces) => (
            <Table
              label="List of services"
              rows={spaces.flatMap(({ Namespace, Services }) => Services.map((service) => ({ Namespace, ...service })))}
              rowKey={(s) => `${s.Namespace} ${s.ServiceName}`}
              empty={
                <Empty title="No services">
                  Add a <code>service</code> block to a job.
                </Empty>
              }
              columns={[
                { name: "Name", cell: (s) => s.ServiceName },
                { name: "Namespace", cell: (s) => s.Namespace },
                { name: "Tags", cell: (s) => s.Tags?.join(", ") },
              ]}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
