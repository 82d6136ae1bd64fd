import { api, put } from "../../api/http";
import { useRights } from "../../api/session";
import type { Node } from "../../api/types";
import { Action } from "../action";

/** Lets a new machine take the place of a node that is down. */
export const ReplaceDeadNode = ({ node }: { node: Node }) => (
  <Action
    label="Replace"
    allowed={useRights().has("management")}
    ask={`Replace ${node.Name} with a new machine?`}
    text={`For 24 hours, the first new machine with this name takes the node's place. No data is copied from ${node.Name}, since it is down.`}
    run={() => put(api`/v1/node/${node.ID}/replace`)}
    done={`Now set up the new machine as ${node.Name}.`}
  />
);
