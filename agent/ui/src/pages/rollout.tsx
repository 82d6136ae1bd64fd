import { api, put } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import type { Rollout, RolloutNode } from "../api/types";
import { sum } from "../format";
import { Action } from "../parts/action";
import { Ago, Bar, Card, Facts, Loaded, Notice, Page, Status, Text } from "../parts/basics";
import { Table } from "../parts/table";
import { nodeLink, type PageProps } from "../router";

const STEPS = ["leased", "draining", "staged", "rebooting", "trial", "soaking", "done"];
const isOpen = ({ Status }: Rollout) => Status === "running" || Status === "paused";

export function rolloutStatus(rollout: Rollout): string {
  if (isOpen(rollout) && rollout.Aborting) return "aborting";
  return rollout.Status === "running" ? "in progress" : rollout.Status;
}

export function RolloutProgress({ rollout: { Nodes } }: { rollout: Rollout }) {
  const count = (...states: string[]) => sum(states.map((state) => Nodes?.[state] ?? 0));
  const total = sum(Object.values(Nodes ?? {}));
  return (
    <>
      <Bar
        total={total}
        parts={[
          ["good", count("done")],
          ["bad", count("reverted", "lost")],
          ["busy", count(...STEPS.slice(0, -1))],
        ]}
      />
      <span class="dim">
        {count("done")} of {total} done
      </span>
    </>
  );
}

function Controls({ rollout }: { rollout: Rollout }) {
  const allowed = useRights().has("management");
  const path = api`/v1/rollout/${rollout.ID}`;
  const held = rollout.Status === "paused" || rollout.Hardware?.some((one) => one.Paused);
  return (
    <>
      {held && (
        <Action
          label="Resume"
          kind="primary"
          allowed={allowed}
          ask="Resume the rollout?"
          text="Failed hardware classes are tried again, and lost nodes are left out."
          run={() => put(`${path}/resume`)}
        />
      )}
      {rollout.Status === "running" && (
        <Action
          label="Pause"
          allowed={allowed}
          run={() => put(`${path}/pause`)}
          done="Nodes that have started continue."
        />
      )}
      <Action
        label="Abort"
        kind="danger"
        allowed={allowed}
        ask="Abort the rollout?"
        text="Nodes that have not been told to write the image are released."
        fields={[{ name: "revert", label: "Also return finished nodes to their previous image", type: "checkbox" }]}
        run={({ revert }) => put(`${path}/abort?revert=${!!revert}`)}
      />
    </>
  );
}

export default function RolloutPage({ path: [id = ""] }: PageProps) {
  const live = useLive<{ Rollout: Rollout; Nodes: RolloutNode[] }>(api`/v1/rollout/${id}`, { poll: 1500 });
  const shown = live.data?.Rollout;
  return (
    <Page
      title={shown ? `Rollout of ${shown.Version}` : "Rollout"}
      above={[["Rollouts", "rollouts"]]}
      status={shown && rolloutStatus(shown)}
      actions={shown && isOpen(shown) && <Controls rollout={shown} />}
    >
      <Loaded live={live} what="this rollout">
        {({ Rollout: rollout, Nodes: nodes }) => (
          <>
            {rollout.StatusDescription && rollout.Status !== "complete" && (
              <Notice tone={rollout.Status === "paused" ? "warn" : "idle"}>{rollout.StatusDescription}</Notice>
            )}
            <Card>
              <Facts
                of={{
                  Started: <Ago time={rollout.CreateTime} />,
                  Ended: !isOpen(rollout) && <Ago time={rollout.EndTime} />,
                  "Paused hardware": rollout.Hardware?.filter((one) => one.Paused)
                    .map((one) => one.Name)
                    .join(", "),
                }}
              />
              <div class="progress">
                <span>Nodes</span>
                <RolloutProgress rollout={rollout} />
              </div>
            </Card>
            <Card title="Nodes">
              <Table
                label="List of nodes"
                rows={nodes}
                rowKey={(n) => n.NodeID}
                empty={null}
                columns={[
                  {
                    name: "Name",
                    cell: (n) => <a href={`${nodeLink(n.NodeID)}/machine`}>{n.Name}</a>,
                    sort: (n) => n.Name,
                  },
                  { name: "State", cell: (n) => <Status of={n.State} />, sort: (n) => n.State },
                  {
                    name: "Steps",
                    cell: (n) => (
                      <span class="meter">
                        <Bar
                          total={STEPS.length}
                          parts={[[n.State === "done" ? "good" : "busy", STEPS.indexOf(n.State) + 1]]}
                        />
                      </span>
                    ),
                    wide: true,
                  },
                  { name: "From", cell: (n) => n.FromVersion, wide: true },
                  { name: "Details", cell: (n) => n.Reason },
                  { name: "Changed", cell: (n) => <Ago time={n.ModifyTime} />, wide: true },
                ]}
              />
            </Card>
            {nodes
              .filter((node) => node.FailedStart)
              .map((node) => (
                <Card key={node.NodeID} title={`Failed start of ${node.Name}`}>
                  <Text label={`Console of ${node.Name}`}>{node.FailedStart}</Text>
                </Card>
              ))}
          </>
        )}
      </Loaded>
    </Page>
  );
}
