import { useEffect, useState } from "preact/hooks";
import { api, messageOf, request, save } from "../api/http";
import { useLive } from "../api/live";
import { bytes } from "../format";
import { allocationLink, useParameter } from "../router";
import { Action } from "./action";
import { Ago, Card, Empty, Loaded, Text } from "./basics";
import { Table } from "./table";

interface Entry {
  Name: string;
  IsDir: boolean;
  Size: number;
  FileMode: string;
  ModTime: string;
  ContentType: string;
}

const SHOWN_BYTES = 256 << 10;
const pathLink = (alloc: string, path: string) => allocationLink(alloc) + api`/files?path=${path}`;

function Directory({ alloc, path }: { alloc: string; path: string }) {
  const entries = useLive<Entry[] | null>(api`/v1/client/fs/ls/${alloc}?path=${path || "/"}`, { poll: 5000 });
  return (
    <Loaded live={entries} what="this directory">
      {(rows) => (
        <Table
          label="List of files"
          rows={rows ?? []}
          rowKey={(e) => e.Name}
          order="Name"
          empty={<Empty title="This directory is empty" />}
          columns={[
            {
              name: "Name",
              cell: (e) => (
                <a href={pathLink(alloc, `${path}/${e.Name}`)}>
                  {e.Name}
                  {e.IsDir && "/"}
                </a>
              ),
              sort: (e) => (e.IsDir ? "a" : "b") + e.Name,
            },
            { name: "Size", cell: (e) => !e.IsDir && bytes(e.Size), sort: (e) => e.Size },
            { name: "Mode", cell: (e) => <span class="id">{e.FileMode}</span>, wide: true },
            { name: "Changed", cell: (e) => <Ago time={e.ModTime} />, sort: (e) => e.ModTime },
          ]}
        />
      )}
    </Loaded>
  );
}

function File({ alloc, path, entry }: { alloc: string; path: string; entry: Entry }) {
  const [text, setText] = useState("");
  const readable = entry.ContentType !== "application/octet-stream";
  useEffect(() => {
    if (!readable) return;
    const abort = new AbortController();
    request(
      "GET",
      api`/v1/client/fs/readat/${alloc}?path=${path}&offset=0&limit=${SHOWN_BYTES}`,
      undefined,
      abort.signal,
    )
      .then((response) => response.text())
      .then(setText, (error) => abort.signal.aborted || setText(`The file cannot be read: ${messageOf(error)}`));
    return () => abort.abort();
  }, [alloc, path, readable, entry.ModTime]);
  const download = async () =>
    save(entry.Name, [await (await request("GET", api`/v1/client/fs/cat/${alloc}?path=${path}`)).blob()]);
  return (
    <>
      {readable ? (
        <Text label="Content of the file">{text}</Text>
      ) : (
        <Empty title="This file is not text">Download it instead.</Empty>
      )}
      <div class="row pager">
        <span class="dim">
          {bytes(entry.Size)}
          {readable && entry.Size > SHOWN_BYTES && `; the first ${bytes(SHOWN_BYTES)} are shown`}
        </span>
        <Action label="Download" run={download} />
      </div>
    </>
  );
}

export function Files({ alloc }: { alloc: string }) {
  const parts = useParameter("path")[0].split("/").filter(Boolean);
  const upTo = (count: number) =>
    parts
      .slice(0, count)
      .map((part) => `/${part}`)
      .join("");
  const path = upTo(parts.length);
  const isSecret = parts[0] !== "alloc" && (parts[1] === "secrets" || parts[1] === "private");
  const stat = useLive<Entry>(isSecret ? null : api`/v1/client/fs/stat/${alloc}?path=${path || "/"}`, { poll: 5000 });
  return (
    <Card>
      <nav class="crumbs tools" aria-label="Path">
        {["allocation", ...parts].map((name, i) => (
          <a href={pathLink(alloc, upTo(i))}>{name}</a>
        ))}
      </nav>
      {isSecret ? (
        <Empty title="A task's secrets are never shown here">
          No token may read them as files. Open the Terminal to see them as the task does.
        </Empty>
      ) : (
        <Loaded live={stat} what="this path">
          {(entry) =>
            entry.IsDir ? (
              <Directory alloc={alloc} path={path} />
            ) : (
              <File key={path} alloc={alloc} path={path} entry={entry} />
            )
          }
        </Loaded>
      )}
      <p class="dim">
        A container's own files and its volumes are not here. To download one, copy it to <code>/local</code> in the
        Terminal. It is then in the task's folder, below <code>local</code>.
      </p>
    </Card>
  );
}
