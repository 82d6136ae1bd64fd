// Writes of variables, none of which replaces what its user has not seen.
import { api, ApiError, put, remove } from "../api/http";
import type { Variable } from "../api/types";
import { encodePath } from "../router";

type Place = Pick<Variable, "Namespace" | "Path">;
type Version = Place & Pick<Variable, "ModifyIndex">;

/** A job whose text reads a variable. */
export interface VariableReader {
  Namespace: string;
  JobID: string;
  Stopped: boolean;
  ProjectItems: string[];
  OutdatedTasks: string[];
}

const route = (prefix: string, { Path, Namespace }: Place) =>
  `${prefix}/${encodePath(Path)}` + api`?namespace=${Namespace}`;
export const variableRoute = (place: Place) => route("/v1/var", place);
export const readersRoute = (place: Place) => route("/v1/var-readers", place);

/** A conflict is answered with the other version, whose items must not end up in a message. */
function withoutItems(error: unknown, { Path }: Place): never {
  if (error instanceof ApiError && error.status === 409)
    throw new ApiError(409, `Somebody else has created, changed or locked ${Path}. It was not written.`);
  throw error;
}

/** Fails unless the variable still has this index, which is 0 for a new one. */
export function writeVariable(
  version: Version,
  Items: Record<string, string>,
  ComposeGiven?: Variable["ComposeGiven"],
): Promise<Variable> {
  const { Namespace, Path, ModifyIndex } = version;
  return put<Variable>(`${variableRoute(version)}&cas=${ModifyIndex}`, { Namespace, Path, Items, ComposeGiven }).catch(
    (error) => withoutItems(error, version),
  );
}

export const deleteVariable = (version: Version) =>
  remove(`${variableRoute(version)}&cas=${version.ModifyIndex}`).catch((error) => withoutItems(error, version));

/** The servers take more, such as "/a", which no task and no command can then read. */
export function problemOfPath(path: string): string | undefined {
  const part = path.startsWith("nomad/nodes/") ? /^[\w~-][\w~.-]*$/ : /^[\w~-]+$/;
  if (path.length <= 128 && path.split("/").every((one) => part.test(one))) return undefined;
  return "Path: use up to 128 letters, digits, - _ and ~, in parts with one slash between them, such as nomad/jobs/web.";
}
