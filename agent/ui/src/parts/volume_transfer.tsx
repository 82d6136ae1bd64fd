// Exports a volume to the browser or imports one, moves one to another node, and shows the moves of a draining node.
import { useRef } from "preact/hooks";
import { api, fetchAnswer, put, remove, request, save, writes } from "../api/http";
import { useNodes } from "../api/lists";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { bytes, shortId } from "../format";
import { Action } from "./action";
import { Sentences } from "./data/planned_action";

export interface Volume {
  name: string;
  kind: "host volume" | "named volume";
  nodeId: string;
  nodeName: string;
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
const LARGEST_ARCHIVE = 2 ** 30;

const archivePath = ({ name, kind, nodeId, space }: Volume) =>
  api`/v1/node/${nodeId}/volume/${name}/archive?namespace=${space}&kind=${kind}`;

/** The node fails a range if any file has changed since the first answer. */
async function download(volume: Volume, fileName: string) {
  const path = archivePath(volume);
  const read = async (query: string) =>
    JSON.parse((await fetchAnswer(path + query)).body) as { Version: string; Size: number; Data: string };

  const { Version, Size } = await read("");
  if (Size > LARGEST_ARCHIVE) throw new Error(`${bytes(Size)} is too much for a browser. Use steppe volume export.`);

  const parts: Blob[] = [];
  for (let offset = 0; offset < Size; offset += PIECE) {
    const { Data } = await read(api`&version=${Version}&offset=${offset}&length=${PIECE}`);
    parts.push(new Blob([Uint8Array.from(atob(Data), (letter) => letter.charCodeAt(0))]));
  }
  save(fileName, parts);
}

/** `stale` says why this copy is not the one in use. */
export function ExportVolume({ volume, stale }: { volume: Volume; stale?: string }) {
  const fileName = stale ? `${volume.name}-old-copy-on-${volume.nodeName}.tar` : `${volume.name}.tar`;
  return (
    <Action
      label="Export"
      allowed={useRights(volume.space).has("submit-job")}
      ask={`Export ${stale ? "an old copy of " : ""}volume ${volume.name}?`}
      text={
        <>
          <Sentences of={stale ? [stale] : []} tone="warn" />
          It is saved as {fileName}. The export fails if a job writes to it meanwhile.
        </>
      }
      run={() => download(volume, fileName)}
      done={stale ? "The old copy was exported." : "The volume was exported."}
    />
  );
}

/** The node answers with how much it has, so an import that broke off resumes. It unpacks only a whole archive. */
async function upload(volume: Volume, file: File, replace: boolean) {
  if (!isSecureContext) throw new Error("Browsers compute digests only over HTTPS. Use steppe volume import.");
  if (file.size === 0) throw new Error(`${file.name} is empty.`);
  if (file.size > LARGEST_ARCHIVE)
    throw new Error(`${bytes(file.size)} is too much for a browser. Use steppe volume import.`);

  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", await file.arrayBuffer()));
  const sha256 = Array.from(digest, (byte) => byte.toString(16).padStart(2, "0")).join("");
  const send = async (offset: number, length: number) => {
    const query = api`&sha256=${sha256}&size=${file.size}&offset=${offset}&replace=${replace}`;
    const response = await request("PUT", archivePath(volume) + query, file.slice(offset, offset + length));
    return (await response.json()) as { Received: number; Done: boolean };
  };

  let progress = await send(0, 0);
  while (!progress.Done) progress = await send(progress.Received, PIECE);
  writes.set(writes.value + 1);
}

/** `stake` says whose data the volume has now. */
export function ImportVolume({ volume, stake }: { volume: Volume; stake?: string }) {
  const input = useRef<HTMLInputElement>(null);
  const form = (
    <>
      <Sentences of={stake ? [stake] : []} tone="warn" />
      <label class="field">
        <span>Archive</span>
        <input type="file" ref={input} required />
        <small>A tar archive, which may be compressed. First stop the jobs that use the volume.</small>
      </label>
    </>
  );
  return (
    <Action
      label="Import"
      allowed={useRights(volume.space).has("submit-job")}
      ask={`Import into volume ${volume.name} on ${volume.nodeName}?`}
      text={form}
      fields={[{ name: "replace", label: "Replace its files", type: "checkbox" }]}
      run={async ({ replace }) => {
        const file = input.current?.files?.[0];
        if (!file) throw new Error("Choose an archive.");
        await upload(volume, file, !!replace);
      }}
      done="The archive was imported."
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
