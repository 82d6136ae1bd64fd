// Exports a volume to the browser, moves one to another node, and shows the moves of a draining node.
import { api, fetchAnswer, put, remove, save } from "../api/http";
import { useNodes } from "../api/lists";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { bytes, shortId } from "../format";
import { Action } from "./action";

interface Volume {
  name: string;
  nodeId: string;
  space: string;
}

interface Move {
  Name: string;
  SourceID: string;
  Status: string;
  Error: string;
  Step: string;
  Waiting: string;
  DoneBytes: number;
  TotalBytes: number;
}

const PIECE = 2 ** 20;
const LARGEST_EXPORT = 2 ** 30;

/** The node fails a range if any file has changed since the first answer. */
async function download({ name, nodeId, space }: Volume) {
  const path = api`/v1/node/${nodeId}/volume/${name}/archive?namespace=${space}`;
  const read = async (query: string) =>
    JSON.parse((await fetchAnswer(path + query)).body) as { Version: string; Size: number; Data: string };

  const { Version, Size } = await read("");
  if (Size > LARGEST_EXPORT) throw new Error(`${bytes(Size)} is too much for a browser. Use steppe volume export.`);

  const parts: Blob[] = [];
  for (let offset = 0; offset < Size; offset += PIECE) {
    const { Data } = await read(api`&version=${Version}&offset=${offset}&length=${PIECE}`);
    parts.push(new Blob([Uint8Array.from(atob(Data), (letter) => letter.charCodeAt(0))]));
  }
  save(`${name}.tar`, parts);
}

export function ExportVolume({ volume }: { volume: Volume }) {
  return (
    <Action
      label="Export"
      allowed={useRights(volume.space).has("submit-job")}
      ask={`Export volume ${volume.name}?`}
      text="It is saved as a tar archive. The export fails if a job writes to it meanwhile."
      run={() => download(volume)}
      done="The volume was exported."
    />
  );
}

function progressOf(move: Move): string {
  if (move.Status === "failed") return `not moved: ${move.Error}`;
  if (move.Status === "complete") return "moved";
  if (move.Waiting) return `waiting: ${move.Waiting}`;
  return move.TotalBytes ? `${move.Step}, ${bytes(move.DoneBytes)} of ${bytes(move.TotalBytes)}` : move.Step;
}

function useMoves(nodeId: string, space: string) {
  const path = useRights(space).has("host-volume-read") ? api`/v1/node/${nodeId}/moves?namespace=${space}` : null;
  return useLive<{ Moves: Move[]; LeftBehind: string[] }>(path, { poll: 2000 }).data;
}

/** A volume without an id is a container's named one. */
export function MoveVolume({ volume: { name, nodeId, space }, id }: { volume: Volume; id?: string }) {
  const rights = useRights(space);
  const allowed = rights.has("host-volume-create") && (!!id || rights.has("submit-job"));
  const others = (useNodes().data ?? []).filter((node) => node.Status === "ready" && node.ID !== nodeId);
  const places = new Map(others.map((node) => [`${node.Name} (${shortId(node.ID)})`, node.ID]));
  const path = api`/v1/volume/host/${id ?? `${nodeId}:${name}`}/move?namespace=${space}`;
  const move = useMoves(nodeId, space)?.Moves.find((one) => one.SourceID === (id ?? `${nodeId}:${space}:${name}`));

  return (
    <>
      {move?.Status === "running" ? (
        <Action label="Cancel move" allowed={allowed} run={() => remove(path)} done="The move was cancelled." />
      ) : (
        places.size > 0 && (
          <Action
            label="Move"
            allowed={allowed}
            ask={`Move volume ${name}?`}
            text="It is copied while its jobs run. They then stop briefly and start there. The old copy is kept."
            fields={[{ name: "node", label: "To node", options: [...places.keys()].sort() }]}
            run={({ node = "" }) => put(path, { TargetNodeID: places.get(node) })}
            done="The move has begun."
          />
        )
      )}
      {move && <small>{progressOf(move)}</small>}
    </>
  );
}

export function NodeMoves({ nodeId }: { nodeId: string }) {
  const data = useMoves(nodeId, "default");
  return (
    <>
      {data?.Moves.map((move) => (
        <div key={move.SourceID}>
          Volume {move.Name}: {progressOf(move)}
        </div>
      ))}
      {data?.LeftBehind.map((what) => (
        <div key={what}>Left behind: {what}</div>
      ))}
    </>
  );
}
