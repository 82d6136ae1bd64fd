// What the cluster still lacks to be safe, as `steppe cluster checklist` has it.
import type { AdviceCommand } from "../api/conditions";
import { api, put } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { Action } from "./action";
import { Card } from "./basics";
import { Step } from "./next_steps";

interface Item {
  Name: string;
  Title: string;
  State: string;
  Detail: string;
  Command: string;
  Step?: AdviceCommand;
}

const dismiss = ({ Name }: Item, Dismissed: boolean) => put(api`/v1/operator/checklist/${Name}`, { Dismissed });

export function Checklist() {
  const rights = useRights();
  const live = useLive<{ Items: Item[] }>(rights.has("operator:read") ? "/v1/operator/checklist" : null, {
    poll: 10_000,
  });
  const having = (state: string) => live.data?.Items.filter((item) => item.State === state) ?? [];
  const [missing, dismissed] = [having("missing"), having("dismissed")];
  if (missing.length === 0) return null;

  const allowed = rights.has("operator:write");
  const restore = dismissed.length > 0 && (
    <Action
      label="Restore dismissed"
      allowed={allowed}
      run={() => Promise.all(dismissed.map((item) => dismiss(item, false)))}
    />
  );
  return (
    <Card title="To be safe, the cluster still needs" actions={restore}>
      <ul class="feed checklist">
        {missing.map((item) => (
          <li key={item.Name}>
            <span>
              <strong>{item.Title}</strong>: <span class="dim">{item.Detail}</span>
              <span class="advice paragraph">
                <Step
                  command={item.Step ?? { Call: null }}
                  text={item.Command}
                  subject={item.Title}
                  cause={item.Detail}
                />
              </span>
            </span>
            <Action label="Dismiss" allowed={allowed} run={() => dismiss(item, true)} />
          </li>
        ))}
      </ul>
    </Card>
  );
}
