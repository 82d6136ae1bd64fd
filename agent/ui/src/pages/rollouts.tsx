import { api, put, remove } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import type { Admissions, Image, Machine, Rollout } from "../api/types";
import { bytes, shortId } from "../format";
import { Action } from "../parts/action";
import { Ago, Card, Empty, Loaded, Page, Status } from "../parts/basics";
import { Channel } from "../parts/channel";
import { ImageUpload } from "../parts/image_upload";
import { Table } from "../parts/table";
import { go, nodeLink } from "../router";
import { RolloutProgress, rolloutStatus } from "./rollout";

const POLL = { poll: 3000 };

export function Waiting({ allowed }: { allowed: boolean }) {
  const live = useLive<Admissions>("/v1/netboot/machines", POLL);
  return (
    <Card title="Waiting for admission">
      <Loaded live={live} what="waiting machines">
        {({ Waiting }) => (
          <Table
            label="List of waiting machines"
            rows={Waiting ?? []}
            rowKey={(m) => m.Code}
            empty={
              <Empty title="No machine is waiting">
                After <code>steppe netboot enable</code>, blank machines that boot from the network appear here.
              </Empty>
            }
            columns={[
              { name: "Code", cell: (m) => <span class="id">{m.Code}</span> },
              { name: "Hardware", cell: (m) => m.Hardware, wide: true },
              { name: "Address", cell: (m) => <span title={m.IDs?.join(", ")}>{m.Address}</span>, wide: true },
              { name: "Since", cell: (m) => <Ago time={m.Since} />, wide: true },
              {
                name: "Actions",
                cell: (m) => (
                  <>
                    <Action
                      label="Approve"
                      allowed={allowed}
                      ask={`Admit ${m.Code}?`}
                      text="Compare this code with the one on the machine's console."
                      fields={[{ name: "name", label: "Node name" }]}
                      run={({ name }) => put(api`/v1/netboot/machine/${m.Code}/approve`, { Identity: { Name: name } })}
                      done="The machine was admitted."
                    />{" "}
                    <Action
                      label="Deny"
                      kind="danger"
                      allowed={allowed}
                      ask={`Deny ${m.Code}?`}
                      text="It is refused until steppe netboot forget."
                      run={() => put(api`/v1/netboot/machine/${m.Code}/deny`)}
                    />
                  </>
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

function Images({ allowed }: { allowed: boolean }) {
  return (
    <Card title="Images">
      <Loaded live={useLive<Image[]>("/v1/images", POLL)} what="images">
        {(images) => (
          <Table
            label="List of images"
            rows={images}
            rowKey={(i) => i.Digest}
            empty={
              <Empty title="No image is published">
                Upload one here, or with <code>steppe image publish FILE</code>.
              </Empty>
            }
            columns={[
              { name: "Version", cell: (i) => `${i.Version} (${i.Arch})` },
              { name: "Kernel", cell: (i) => i.Kernel, wide: true },
              { name: "Digest", cell: (i) => <span class="id">{shortId(i.Digest)}</span>, wide: true },
              { name: "Size", cell: (i) => bytes(i.Size), wide: true },
              { name: "Published", cell: (i) => <Ago time={i.PublishTime} />, wide: true },
              {
                name: "Actions",
                cell: (i) => (
                  <>
                    <Action
                      label="Roll out"
                      allowed={allowed}
                      run={async () => go(api`rollouts/new?image=${i.Digest}`)}
                    />{" "}
                    <Action
                      label="Remove"
                      kind="danger"
                      allowed={allowed}
                      ask={`Remove image ${i.Version}?`}
                      text="Machines that run it keep it."
                      run={() => remove(api`/v1/image/${i.Digest}`)}
                    />
                  </>
                ),
              },
            ]}
          />
        )}
      </Loaded>
      {allowed && <ImageUpload />}
    </Card>
  );
}

export default function Rollouts() {
  const allowed = useRights().has("management");
  const rollouts = useLive<Rollout[]>("/v1/rollouts", POLL);
  const machines = useLive<Machine[]>("/v1/machines", POLL);
  return (
    <Page title="Rollouts">
      <Channel allowed={allowed} />
      <Card title="History">
        <Loaded live={rollouts} what="rollouts">
          {(rows) => (
            <Table
              label="List of rollouts"
              rows={rows.toSorted((a, b) => b.CreateTime.localeCompare(a.CreateTime))}
              rowKey={(r) => r.ID}
              empty={
                <Empty title="No rollouts yet">
                  A rollout replaces the operating system of your machines, a few at a time. Start one from an image
                  below.
                </Empty>
              }
              columns={[
                {
                  name: "Version",
                  cell: (r) => (
                    <a class="name" href={`rollouts/${r.ID}`}>
                      {r.Version}
                    </a>
                  ),
                },
                { name: "Status", cell: (r) => <Status of={rolloutStatus(r)} /> },
                {
                  name: "Progress",
                  cell: (r) => (
                    <span class="meter">
                      <RolloutProgress rollout={r} />
                    </span>
                  ),
                },
                { name: "Started", cell: (r) => <Ago time={r.CreateTime} />, wide: true },
              ]}
            />
          )}
        </Loaded>
      </Card>
      <Images allowed={allowed} />
      <Card title="Machines">
        <Loaded live={machines} what="machines">
          {(rows) => (
            <Table
              label="List of machines"
              rows={rows}
              rowKey={(m) => m.NodeID}
              order="Name"
              empty={<Empty title="No node runs Steppe's operating system">Boot one from an image.</Empty>}
              columns={[
                {
                  name: "Name",
                  cell: (m) => <a href={`${nodeLink(m.NodeID)}/machine`}>{m.Name}</a>,
                  sort: (m) => m.Name,
                },
                { name: "Status", cell: (m) => <Status of={m.Report?.Trial ? "trial" : m.Status} /> },
                { name: "Image", cell: (m) => m.Report?.Version, sort: (m) => m.Report?.Version ?? "" },
                { name: "Hardware", cell: (m) => m.Hardware, sort: (m) => m.Hardware, wide: true },
              ]}
            />
          )}
        </Loaded>
        <small>Agents on other Linux hosts take no part in rollouts.</small>
      </Card>
      <Waiting allowed={allowed} />
    </Page>
  );
}
