import { useState } from "preact/hooks";
import { api, ApiError, put, remove } from "../api/http";
import { useNamespaceNames } from "../api/lists";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import type { Variable } from "../api/types";
import { Action } from "../parts/action";
import { Card, Choice, Facts, Loaded, Page, Pairs } from "../parts/basics";
import { encodePath, go, useNamespacedName, useParameter, variableLink, type PageProps } from "../router";

const apiPath = (path: string, namespace: string) => `/v1/var/${encodePath(path)}` + api`?namespace=${namespace}`;

/** A conflict is answered with the other version, whose items must not end up in a message. */
function conflict(error: unknown): never {
  if (error instanceof ApiError && error.status === 409)
    throw new Error("Somebody else has created, changed or locked this variable. Nothing was written.");
  throw error;
}

/** Saves only if the variable is still as it was when editing began. */
function Form({ variable, done }: { variable: Variable; done: (saved: Variable) => void }) {
  const [index] = useState(variable.ModifyIndex);
  const [path, setPath] = useState(variable.Path);
  const [items, setItems] = useState(Object.entries(variable.Items ?? { "": "" }));
  const allowed = useRights(variable.Namespace, path).variable("write");
  const spaces = useNamespaceNames();
  const save = async () => {
    const filled = items.filter(([key, value]) => key || value);
    const Items = Object.fromEntries(filled);
    if (!path) throw new Error("The variable needs a path.");
    if ("" in Items || Object.keys(Items).length < filled.length) throw new Error("Each item needs a key of its own.");
    await put(`${apiPath(path, variable.Namespace)}&cas=${index}`, {
      Namespace: variable.Namespace,
      Path: path,
      Items,
    }).catch(conflict);
    done({ ...variable, Path: path });
  };
  return (
    <Card>
      {index === 0 && (
        <div class="form">
          <label class="field">
            <span>Path</span>
            <input
              type="text"
              value={path}
              placeholder="nomad/jobs/web"
              onInput={(e) => setPath(e.currentTarget.value)}
            />
          </label>
          <label class="field">
            <span>Namespace</span>
            <Choice name="namespace" label="Namespace" options={spaces} />
          </label>
        </div>
      )}
      {items.map(([key, value], i) => (
        <div class="row tools">
          <input
            type="text"
            aria-label="Key"
            placeholder="Key"
            value={key}
            onInput={(e) => setItems(items.with(i, [e.currentTarget.value, value]))}
          />
          <textarea
            rows={1}
            aria-label="Value"
            placeholder="Value"
            spellcheck={false}
            value={value}
            onInput={(e) => setItems(items.with(i, [key, e.currentTarget.value]))}
          />
          <button onClick={() => setItems(items.toSpliced(i, 1))}>Remove</button>
        </div>
      ))}
      <div class="row">
        <button onClick={() => setItems([...items, ["", ""]])}>Add an item</button>
        <Action label="Save" kind="primary" allowed={allowed} run={save} done="The variable was saved." />
      </div>
    </Card>
  );
}

function Create() {
  const [Path] = useParameter("path");
  const [Namespace] = useParameter("namespace", useNamespaceNames()[0] ?? "default");
  return (
    <Page title="New variable" above={[["Variables", "variables"]]}>
      <Form variable={{ Namespace, Path, ModifyIndex: 0 }} done={(saved) => go(variableLink(saved))} />
    </Page>
  );
}

function Existing({ named }: { named: string }) {
  const { ID: path, Namespace } = useNamespacedName(named);
  const live = useLive<Variable>(apiPath(path, Namespace));
  const rights = useRights(Namespace, path);
  const [mode, setMode] = useState<"hidden" | "shown" | "editing">("hidden");
  const destroy = () =>
    remove(`${apiPath(path, Namespace)}&cas=${live.data?.ModifyIndex}`).then(() => go("variables"), conflict);
  const actions =
    mode === "editing" ? (
      <button onClick={() => setMode("hidden")}>Cancel</button>
    ) : (
      <>
        <button onClick={() => setMode(mode === "shown" ? "hidden" : "shown")}>
          {mode === "shown" ? "Hide values" : "Show values"}
        </button>
        <Action label="Edit" allowed={rights.variable("write")} run={async () => setMode("editing")} />
        <Action
          label="Delete"
          kind="danger"
          allowed={rights.variable("destroy")}
          ask={`Delete ${path}?`}
          text="Its items cannot be recovered."
          run={destroy}
        />
      </>
    );
  return (
    <Page title={path} above={[["Variables", "variables"]]} actions={live.data && actions}>
      <Loaded live={live} what="this variable">
        {(variable) =>
          mode === "editing" ? (
            <Form variable={variable} done={() => setMode("hidden")} />
          ) : (
            <Card>
              <Facts of={{ Namespace }} />
              <Pairs
                of={Object.fromEntries(
                  Object.entries(variable.Items ?? {}).map(([key, value]) => [
                    key,
                    mode === "shown" ? value : "••••••••",
                  ]),
                )}
              />
            </Card>
          )
        }
      </Loaded>
    </Page>
  );
}

export default function VariablePage({ path: [kind, ...rest] }: PageProps) {
  return kind === "new" ? <Create /> : <Existing key={rest.join("/")} named={rest.join("/")} />;
}
