import { api } from "../api/http";
import { useLive } from "../api/live";
import { matches } from "../format";
import { useParameter } from "../router";
import { Card, Loaded, Search, Text } from "./basics";

/** Of a node's agent, or of the agent that serves this page. */
export function AgentLog({ node = "" }: { node?: string }) {
  const live = useLive<{ Lines: string[] }>(api`/v1/agent/log?node_id=${node}`, { poll: 2000 });
  const [filter] = useParameter("filter");
  return (
    <Card
      title={node ? "The agent's log" : "Log of the agent that serves this page"}
      actions={<Search name="filter" label="Filter lines" />}
    >
      <Loaded live={live} what="the agent's log">
        {({ Lines }) => (
          <>
            <Text label="Log">
              {Lines.filter((line) => matches(filter, line))
                .reverse()
                .join("\n") || "No line matches."}
            </Text>
            <small>The last {Lines.length} lines, newest first.</small>
          </>
        )}
      </Loaded>
    </Card>
  );
}
