// The variables below nomad/nodes/NAME, which only that node's tasks read.
import { api } from "../../api/http";
import { useLive } from "../../api/live";
import type { List, Variable } from "../../api/types";
import { variableLink } from "../../router";
import { Card, Loaded } from "../basics";

const ROOT = "nomad/nodes/";

export const useDeviceVariables = (namespace: string, below = "") =>
  useLive<List<Variable>>(api`/v1/vars?namespace=${namespace}&prefix=${ROOT + below}`);

/** Leads to a job's values on one node, or to the form that creates them. */
export function valuesLink(known: Variable[], node: string, { ID, Namespace }: { ID: string; Namespace: string }) {
  const Path = `${ROOT}${node}/${ID}`;
  const exists = known.some((one) => one.Path === Path);
  return exists ? variableLink({ Path, Namespace }) : api`variables/new?path=${Path}&namespace=${Namespace}`;
}

export function DeviceValues({ name }: { name: string }) {
  const path = ROOT + name;
  const isOwn = (one: Variable) => `${one.Path}/`.startsWith(`${path}/`);
  const create = (
    <a class="button" href={api`variables/new?path=${path}`}>
      Add values
    </a>
  );
  return (
    <Card title="Values of this node" actions={create}>
      <p class="dim anywhere">
        All its tasks of a namespace read the variable <code>{path}</code>. One job reads <code>{path}/JOB</code>.
      </p>
      <Loaded live={useDeviceVariables("*", name)} what="its values">
        {(variables) => (
          <ul class="feed">
            {variables?.filter(isOwn).map((one) => (
              <li key={variableLink(one)}>
                <span>
                  <a href={variableLink(one)}>{one.Path}</a>
                </span>
                <span class="dim">{one.Namespace}</span>
              </li>
            ))}
          </ul>
        )}
      </Loaded>
    </Card>
  );
}
