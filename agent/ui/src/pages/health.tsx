import { useConditions } from "../api/conditions";
import { distinct, matches } from "../format";
import { Card, Choice, Empty, Loaded, Page, Search, Tabs } from "../parts/basics";
import { Conditions } from "../parts/conditions";
import { Notifications } from "../parts/notifications";
import { useParameter, type PageProps } from "../router";

const MOST_SHOWN = 100;

function Problems() {
  const [search] = useParameter("search");
  const [kind] = useParameter("kind");
  return (
    <Loaded live={useConditions()} what="the cluster's health">
      {({ Conditions: all, Omitted }) => {
        const found = all.filter((one) => (!kind || one.Kind === kind) && matches(search, one.Subject, one.Cause));
        const more = Math.max(0, found.length - MOST_SHOWN) + Omitted;
        return (
          <>
            <div class="row tools">
              <Search label="Search problems" />
              <Choice name="kind" label="Kind" all="Any kind" options={distinct(all.map((one) => one.Kind))} />
            </div>
            <Conditions of={found.slice(0, MOST_SHOWN)} named />
            {found.length === 0 && (
              <Card>
                <Empty title={all.length > 0 ? "No problem matches" : "Nothing needs attention"} />
              </Card>
            )}
            {more > 0 && <p class="dim">{more} more are not shown.</p>}
          </>
        );
      }}
    </Loaded>
  );
}

export default function Health({ path: [tab = ""] }: PageProps) {
  return (
    <Page title="Health">
      <Tabs at="health" names={["Problems", "Notifications"]} current={tab} />
      {tab === "notifications" ? <Notifications /> : <Problems />}
    </Page>
  );
}
