// The key-value store that templates and Consul's API read.
import { useState } from "preact/hooks";
import { api, put } from "../api/http";
import { useLive } from "../api/live";
import type { List } from "../api/types";
import { bytes, fromBase64, matches, toBase64 } from "../format";
import { afterEditing, forEditing } from "../model/line_ends";
import { Action, type Field } from "../parts/action";
import { Card, Empty, Facts, Loaded, Page, Search, Text } from "../parts/basics";
import { Table } from "../parts/table";
import { go, useParameter } from "../router";

interface Pair {
  Key: string;
  Value: string | null;
  Flags: number;
  Session?: string;
  ModifyIndex: number;
}

const keyLink = (key: string) => api`keys?key=${key}`;
const valueField = (value = ""): Field => ({ name: "value", label: "Value", type: "lines", value });

/** Writes only if the key is still at the index `cas`; 0 means that it does not exist. */
async function write(change: { key: string; cas: number; value?: string; flags?: number; erase?: boolean }) {
  const { done } = await put<{ done: boolean }>("/v1/keys", change);
  if (!done) throw new Error(change.cas ? "Somebody else has changed this key." : "This key exists already.");
}

function asText(value: Uint8Array): string | undefined {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(value);
  } catch {
    return undefined;
  }
}

function KeyValue({ pair: { Key: key, Value, Flags: flags, Session, ModifyIndex: cas } }: { pair: Pair }) {
  const [shown, show] = useState(false);
  const data = fromBase64(Value ?? "");
  const text = asText(data);

  // JavaScript would round large flags, such as those of Consul's locks.
  const editable = text !== undefined && Number.isSafeInteger(flags);
  const actions = (
    <>
      <button onClick={() => show(!shown)}>{shown ? "Hide" : "Show"}</button>
      {editable && (
        <Action
          label="Edit"
          ask={`Edit ${key}`}
          fields={[valueField(forEditing(text))]}
          run={({ value = "" }) => write({ key, cas, flags, value: toBase64(afterEditing(text, value)) })}
        />
      )}
      <Action
        label="Delete"
        kind="danger"
        ask={`Delete ${key}?`}
        text="Its value cannot be recovered."
        run={() => write({ key, cas, erase: true }).then(() => go("keys"))}
      />
    </>
  );

  return (
    <Card title="Value" actions={actions}>
      <Facts
        of={{ Size: bytes(data.length), "Shown as": text === undefined && "Base64", "Locked by session": Session }}
      />
      <Text label="Value">{shown ? (text ?? Value) : "••••••••"}</Text>
    </Card>
  );
}

function OneKey({ name }: { name: string }) {
  return (
    <Page title={name} above={[["Keys", "keys"]]}>
      <Loaded live={useLive<List<Pair>>(api`/v1/keys?key=${name}`)} what="this key">
        {(pairs) => (pairs?.[0] ? <KeyValue pair={pairs[0]} /> : <Empty title="There is no such key" />)}
      </Loaded>
    </Page>
  );
}

function KeyList() {
  const live = useLive<List<Pair>>("/v1/keys?recurse=true&keys_only=true", { bulk: true });
  const [search] = useParameter("search");
  const create = (
    <Action
      label="Create"
      kind="primary"
      ask="Create a key"
      fields={[{ name: "key", label: "Key", required: true }, valueField()]}
      run={({ key = "", value = "" }) => write({ key, cas: 0, value: toBase64(value) })}
    />
  );

  return (
    <Page title="Keys" actions={create}>
      <Card>
        <div class="row tools">
          <Search label="Search keys" />
        </div>
        <Loaded live={live} what="keys">
          {(pairs) => (
            <Table
              label="List of keys"
              rows={(pairs ?? []).filter((pair) => matches(search, pair.Key))}
              rowKey={(pair) => pair.Key}
              empty={
                <Empty title={search ? "No key matches" : "No keys"}>
                  Templates read keys with <code>key</code>, and programs through Consul's API.
                </Empty>
              }
              columns={[
                {
                  name: "Key",
                  cell: (pair) => (
                    <a class="name" href={keyLink(pair.Key)}>
                      {pair.Key}
                    </a>
                  ),
                },
              ]}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

export default function Keys() {
  const [key] = useParameter("key");
  return key ? <OneKey key={key} name={key} /> : <KeyList />;
}
