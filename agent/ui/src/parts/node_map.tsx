import { Component } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { useNodeAllocs } from "../api/lists";
import type { JobStatus, Node } from "../api/types";
import { groupBy, matches, plural } from "../format";
import { isLive, nodeStatus, toneOf } from "../model/status";
import { allocationLink, nodeLink } from "../router";

/** With more nodes than this, each is one tile instead of a card. */
const MOST_CARDS = 48;
/** A large map appears over several frames, so that the page keeps responding. */
const TILES_A_FRAME = 200;
const MOST_SQUARES = 60;
const collator = new Intl.Collator("en", { numeric: true });

interface Placed {
  id: string;
  node: string;
  job: string;
  status: string;
}

/** Of a thousand tiles, a change redraws only those that it concerns. */
class Tile extends Component<{ id: string; name: string; status: string; count: number }> {
  override shouldComponentUpdate({ status, count }: this["props"]) {
    return status !== this.props.status || count !== this.props.count;
  }
  override render() {
    const { id, name, status, count } = this.props;
    const text = `${name}: ${status}, ${count} allocations`;
    return (
      <a
        href={nodeLink(id)}
        class={`${toneOf(status)} ${status !== "ready" ? "marked" : count > 0 ? "" : "vacant"}`}
        title={text}
        aria-label={text}
      >
        {count || ""}
      </a>
    );
  }
}

function NodeCard({ node, placed, count }: { node: Node; placed: Placed[]; count: number }) {
  const status = nodeStatus(node);
  return (
    <div class={`node ${toneOf(status)}`}>
      <a href={nodeLink(node.ID)}>{node.Name}</a>
      <small>{status === "ready" ? plural(count, "allocation") : status}</small>
      <div class="squares">
        {placed.slice(0, MOST_SQUARES).map((one) => (
          <a
            key={one.id}
            href={allocationLink(one.id)}
            class={toneOf(one.status)}
            tabIndex={-1}
            title={`${one.job}: ${one.status}`}
          />
        ))}
        {placed.length > MOST_SQUARES && <small>+{placed.length - MOST_SQUARES}</small>}
      </div>
    </div>
  );
}

/** `search` keeps the nodes that match it or run a job that does. */
export function NodeMap({ nodes, jobs, search }: { nodes: Node[]; jobs?: JobStatus[]; search: string }) {
  const placedOn = useMemo(() => {
    const placed = (jobs ?? []).flatMap((job) =>
      (job.Allocs ?? []).filter(isLive).map((one) => ({
        id: one.ID,
        node: one.NodeID,
        job: job.Name,
        status: one.Completed ? "completed" : one.ClientStatus,
      })),
    );
    return groupBy(placed, (one) => one.node);
  }, [jobs]);
  const ordered = useMemo(
    () => nodes.toSorted((a, b) => collator.compare(a.Datacenter, b.Datacenter) || collator.compare(a.Name, b.Name)),
    [nodes],
  );
  const on = (node: Node) => placedOn.get(node.ID) ?? [];
  const counted = useNodeAllocs();
  const count = (node: Node) => counted?.[node.ID] ?? on(node).length;
  const shown = ordered.filter(
    (node) =>
      matches(search, node.Name, node.Datacenter, nodeStatus(node)) || on(node).some((one) => matches(search, one.job)),
  );
  const [drawn, draw] = useState(TILES_A_FRAME);
  useEffect(() => {
    if (drawn < shown.length) draw(drawn + TILES_A_FRAME);
  }, [drawn, shown.length]);
  if (shown.length === 0) return <p class="empty">No node matches.</p>;
  return (
    <>
      {Array.from(
        groupBy(shown.slice(0, drawn), (node) => node.Datacenter),
        ([datacenter, members]) => (
          <div key={datacenter}>
            <h3>
              {datacenter} <span class="dim">· {plural(members.length, "node")}</span>
            </h3>
            {shown.length > MOST_CARDS ? (
              <div class="tiles">
                {members.map((node) => (
                  <Tile key={node.ID} id={node.ID} name={node.Name} status={nodeStatus(node)} count={count(node)} />
                ))}
              </div>
            ) : (
              <div class="nodes">
                {members.map((node) => (
                  <NodeCard key={node.ID} node={node} placed={on(node)} count={count(node)} />
                ))}
              </div>
            )}
          </div>
        ),
      )}
      {shown.length > MOST_CARDS && (
        <small>Each tile is a node, with its number of allocations. Search to see names.</small>
      )}
    </>
  );
}
