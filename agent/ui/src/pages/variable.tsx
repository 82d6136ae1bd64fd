import { useState } from "preact/hooks";
import { useNamespaceNames } from "../api/lists";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import type { Variable } from "../api/types";
import { deleteVariable, problemOfPath, variableRoute, writeVariable } from "../model/variables";
import { Action } from "../parts/action";
import { Card, Choice, Facts, Loaded, Notice, Page, Pairs } from "../parts/basics";
import { type Draft, ResumedDraft, useDraft } from "../parts/drafts";
import { LossOfReaders, OldValues, Readers, useReaders } from "../parts/jobs/variable_readers";
import { go, useNamespacedName, useParameter, variableLink, type PageProps } from "../router";

const MOST_ROWS = 12;

interface Edit {
  /** The variable as it was when editing began. */
  opened: Variable;
  path: string;
  items: [key: string, value: string][];
}

const editOf = (opened: Variable): Edit => ({
  opened,
  path: opened.Path,
  items: Object.entries(opened.Items ?? { "": "" }),
});

/** Saves only if the variable is still as it was when editing began. */
async function save({ opened, path, items }: Edit, Namespace: string): Promise<Variable> {
  const Path = path.trim();
  const problem = opened.ModifyIndex === 0 && problemOfPath(Path);
  if (problem) throw new Error(problem);

  // A task may read a stored key by the spaces that it has.
  const cleaned = (key: string) => (Object.hasOwn(opened.Items ?? {}, key) ? key : key.trim());
  const filled = items.filter(([key, value]) => key || value).map(([key, value]) => [cleaned(key), value] as const);
  const Items = Object.fromEntries(filled);
  if (filled.length === 0) throw new Error("The variable needs an item.");
  if ("" in Items || Object.keys(Items).length < filled.length) throw new Error("Each item needs a key of its own.");
  return writeVariable({ Namespace, Path, ModifyIndex: opened.ModifyIndex }, Items);
}

interface FormProps {
  edit: Edit;
  draft: Draft<Edit>;
  namespace: string;
  done: (saved: Variable) => void;
}

function Form({ edit, draft, namespace, done }: FormProps) {
  const { opened, path, items } = edit;
  const allowed = useRights(namespace, path.trim()).variable("write");
  const spaces = useNamespaceNames();
  const setItems = (next: Edit["items"]) => draft.keep({ ...edit, items: next });
  const submit = async () => {
    const saved = await save(edit, namespace);
    draft.discard();
    done(saved);
  };
  return (
    <Card>
      <ResumedDraft of={draft} />
      {opened.ModifyIndex === 0 && (
        <div class="form">
          <label class="field">
            <span>Path</span>
            <input
              type="text"
              value={path}
              placeholder="nomad/jobs/web"
              onInput={(e) => draft.keep({ ...edit, path: e.currentTarget.value })}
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
            rows={Math.min(MOST_ROWS, value.split("\n").length)}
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
        <Action label="Save" kind="primary" allowed={allowed} run={submit} done="The variable was saved." />
      </div>
    </Card>
  );
}

function Create() {
  const [Path] = useParameter("path");
  const [Namespace] = useParameter("namespace", useNamespaceNames()[0] ?? "default");
  const draft = useDraft<Edit>(`new variable ${Path}`);
  const edit = draft.typed ?? editOf({ Namespace, Path, ModifyIndex: 0 });
  return (
    <Page title="New variable" above={[["Variables", "variables"]]}>
      <Form edit={edit} draft={draft} namespace={Namespace} done={(saved) => go(variableLink(saved))} />
    </Page>
  );
}

const Items = ({ of, isShown }: { of: Variable; isShown: boolean }) => (
  <Card>
    <Facts of={{ Namespace: of.Namespace }} />
    <Pairs
      of={Object.fromEntries(Object.entries(of.Items ?? {}).map(([key, value]) => [key, isShown ? value : "••••••••"]))}
    />
  </Card>
);

function Existing({ named }: { named: string }) {
  const { ID: Path, Namespace } = useNamespacedName(named);
  const live = useLive<Variable>(variableRoute({ Path, Namespace }));
  const readers = useReaders({ Path, Namespace }).data?.Readers;
  const rights = useRights(Namespace, Path);
  const [isShown, show] = useState(false);
  const [begun, begin] = useState<Edit>();
  const draft = useDraft<Edit>(`variable ${Path}@${Namespace}`);
  const edit = draft.typed ?? begun;

  const close = () => {
    draft.discard();
    begin(undefined);
    show(false);
  };
  const actionsOf = (variable: Variable) => (
    <>
      <button onClick={() => show(!isShown)}>{isShown ? "Hide values" : "Show values"}</button>
      <Action label="Edit" allowed={rights.variable("write")} run={async () => begin(editOf(variable))} />
      <Action
        label="Delete"
        kind="danger"
        allowed={rights.variable("destroy")}
        ask={`Delete ${Path}?`}
        text={
          <>
            Its items cannot be recovered. <LossOfReaders variable={variable} />
          </>
        }
        run={() => deleteVariable(variable).then(() => go("variables"))}
      />
    </>
  );
  const isOvertaken =
    edit && (live.data ? live.data.ModifyIndex > edit.opened.ModifyIndex : live.error?.status === 404);
  return (
    <Page
      title={Path}
      above={[["Variables", "variables"]]}
      actions={edit ? <button onClick={close}>Cancel</button> : live.data && actionsOf(live.data)}
    >
      {isOvertaken && (
        <Notice tone="warn">
          This variable has changed since you began, so your edit cannot be saved. Copy what you need, and press Cancel.
        </Notice>
      )}
      {!edit && readers && <OldValues readers={readers} />}
      {edit ? (
        <Form edit={edit} draft={draft} namespace={Namespace} done={close} />
      ) : (
        <Loaded live={live} what="this variable">
          {(variable) => <Items of={variable} isShown={isShown} />}
        </Loaded>
      )}
      {live.data && readers && <Readers readers={readers} />}
    </Page>
  );
}

export default function VariablePage({ path: [kind, ...rest] }: PageProps) {
  return kind === "new" ? <Create /> : <Existing key={rest.join("/")} named={rest.join("/")} />;
}
