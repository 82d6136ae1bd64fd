import { api } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import { Action } from "../parts/action";
import { Card, Empty, Loaded, Page, Status } from "../parts/basics";
import { Table } from "../parts/table";
import { go } from "../router";
import { countsOf, type ProfileStatus, selectorsOf, stateOf } from "./profile";

export default function Profiles() {
  const live = useLive<ProfileStatus[]>("/v1/profiles", { poll: 3000 });
  const allowed = useRights().has("management");
  return (
    <Page
      title="Profiles"
      actions={<Action label="New profile" kind="primary" allowed={allowed} run={async () => go("edit-profile")} />}
    >
      <Card>
        <Loaded live={live} what="profiles">
          {(profiles) => (
            <Table
              label="List of profiles"
              rows={profiles}
              rowKey={(p) => p.Profile.Name}
              empty={
                <Empty title="No profiles">
                  A profile declares the settings, extensions and image of many machines at once.
                </Empty>
              }
              columns={[
                {
                  name: "Name",
                  cell: (p) => <a href={api`profiles/${p.Profile.Name}`}>{p.Profile.Name}</a>,
                  sort: (p) => p.Profile.Name,
                },
                { name: "State", cell: (p) => <Status of={stateOf(p)} /> },
                { name: "Target", cell: (p) => p.Target || "none", wide: true },
                { name: "Selects", cell: selectorsOf, wide: true },
                { name: "Machines", cell: countsOf },
              ]}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
