import type { Condition } from "../api/conditions";
import { api } from "../api/http";
import { useLive } from "../api/live";
import type { Node } from "../api/types";
import { toneOf } from "../model/status";
import { Card, Loaded, Notice } from "./basics";
import { Advice, subjectLink } from "./conditions";

interface Prediction {
  Without: { Effects: Condition[]; Filtered: boolean };
}

const Effect = ({ of }: { of: Condition }) => (
  <Notice tone={toneOf(of.Severity)}>
    <div class="condition">
      <strong>
        <a href={subjectLink(of)}>{of.Subject}</a>: {of.Cause}
      </strong>
      {of.NextStep && (
        <span>
          <Advice of={of} />
        </span>
      )}
      <small>{of.Severity}</small>
    </div>
  </Notice>
);

/** Each answer costs the leader a rehearsal, so it is read seldom. */
export function NodeLoss({ node }: { node: Node }) {
  const live = useLive<Prediction>(api`/v1/conditions?namespace=*&without=${node.ID}`, { poll: 30_000 });
  return (
    <Loaded live={live} what="what its loss would cost">
      {({ Without }) => (
        <>
          <Card title={`If ${node.Name} died now`}>
            <p>
              This is a prediction, and changes nothing.
              {Without.Filtered && " It lists only what your token may read."}
            </p>
          </Card>
          {Without.Effects.map((one) => (
            <Effect key={one.ID} of={one} />
          ))}
        </>
      )}
    </Loaded>
  );
}
