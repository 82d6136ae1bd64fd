import { api, put, remove } from "../api/http";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import type { List } from "../api/types";
import { shortId } from "../format";
import { Action } from "../parts/action";
import { Ago, Card, Facts, Loaded, Notice, Page, Status } from "../parts/basics";
import { type ProfileMachine, ProfileMachines } from "../parts/profile_machines";
import { Table } from "../parts/table";
import { go, type PageProps } from "../router";
import { Sentence } from "../parts/sentence";

interface Version {
  Version: number;
  Status: string;
  Failure: string;
  Priority: number;
  CreateTime: string;
  Spec: {
    Image: string;
    NodePools: List<string>;
    NodeClasses: List<string>;
    Datacenters: List<string>;
    Hardware: List<string>;
    Meta: Record<string, string> | null;
  };
}

export interface ProfileStatus {
  Profile: { Name: string; Versions: Version[]; Deleted: boolean; Halted: boolean };
  Target: number;
  Counts: Record<string, number> | null;
  Machines: ProfileMachine[];
  RolloutID: string;
}

const shownVersion = ({ Profile, Target }: ProfileStatus) =>
  Profile.Versions.find((one) => one.Version === Target) ?? Profile.Versions.at(-1);

export const countsOf = ({ Counts }: ProfileStatus) =>
  Object.entries(Counts ?? {})
    .map(([state, count]) => `${count} ${state}`)
    .join(", ") || "none";

export function stateOf({ Profile, Counts }: ProfileStatus): string {
  if (Profile.Deleted) return "deleted";
  if (Profile.Versions.at(-1)?.Status === "failed") return "failed";
  return ["blocked", "updating", "behind"].find((state) => Counts?.[state]) ?? "current";
}

export function selectorsOf(status: ProfileStatus): string {
  const spec = shownVersion(status)?.Spec;
  const lists = {
    pool: spec?.NodePools,
    class: spec?.NodeClasses,
    datacenter: spec?.Datacenters,
    hardware: spec?.Hardware,
  };
  const parts = Object.entries(lists).flatMap(([name, list]) => (list?.length ? [`${name} ${list.join(", ")}`] : []));
  const meta = Object.entries(spec?.Meta ?? {}).map(([key, value]) => `meta.${key} ${value}`);
  return [...parts, ...meta].join("; ") || "all machines";
}

function whyInactive({ Profile, Target }: ProfileStatus): string | undefined {
  if (Profile.Deleted) return "It is deleted.";
  return Target ? undefined : "It has no working version, so no machine gets it. Edit it and apply it again.";
}

function Failure({ status: { Profile, Target } }: { status: ProfileStatus }) {
  const newest = Profile.Versions.at(-1);
  if (Profile.Deleted || newest?.Status !== "failed") return null;
  return (
    <Notice tone="bad">
      <strong>Version {newest.Version} has failed.</strong> <Sentence text={newest.Failure} />
      {Target > 0 && <div>The machines keep version {Target}.</div>}
    </Notice>
  );
}

function Versions({ status: { Profile, Target }, allowed }: { status: ProfileStatus; allowed: boolean }) {
  const revert = ({ Version }: Version) => (
    <Action
      label="Revert"
      allowed={allowed}
      ask={`Apply version ${Version} again?`}
      text="It becomes a new version, and a rollout takes the machines there."
      run={() => put(api`/v1/profile/${Profile.Name}/revert?version=${Version}`)}
    />
  );
  return (
    <Table
      label="List of versions"
      rows={Profile.Versions.toReversed()}
      rowKey={(v) => `${v.Version}`}
      empty={null}
      columns={[
        { name: "Version", cell: (v) => v.Version },
        { name: "Status", cell: (v) => <Status of={v.Status} /> },
        { name: "Image", cell: (v) => v.Spec.Image, wide: true },
        { name: "Applied", cell: (v) => <Ago time={v.CreateTime} />, wide: true },
        { name: "Details", cell: (v) => <Sentence text={v.Failure} /> },
        { name: "Actions", cell: (v) => v.Version !== Target && revert(v) },
      ]}
    />
  );
}

export default function ProfilePage({ path: [name = ""] }: PageProps) {
  const live = useLive<ProfileStatus>(api`/v1/profile/${name}`, { poll: 2000 });
  const allowed = useRights().has("management");
  const actions = (
    <>
      <Action label="Edit" kind="primary" allowed={allowed} run={async () => go(api`edit-profile/${name}`)} />
      <Action
        label="Delete"
        kind="danger"
        allowed={allowed}
        ask={`Delete the profile ${name}?`}
        text="A rollout removes its settings from the machines, which may reboot them."
        run={() => remove(api`/v1/profile/${name}`)}
      />
    </>
  );
  return (
    <Page
      title={name}
      above={[["Profiles", "profiles"]]}
      status={live.data && stateOf(live.data)}
      actions={live.data && actions}
    >
      <Loaded live={live} what="this profile">
        {(status) => (
          <>
            <Failure status={status} />
            {status.Profile.Halted && (
              <Notice tone="warn">Its rollout was aborted. Apply the profile again to go on.</Notice>
            )}
            <Card>
              <Facts
                of={{
                  Target: status.Target ? `version ${status.Target}` : "none",
                  Priority: `${shownVersion(status)?.Priority}`,
                  Selects: selectorsOf(status),
                  Machines: countsOf(status),
                  Rollout: status.RolloutID && (
                    <a href={api`rollouts/${status.RolloutID}`}>{shortId(status.RolloutID)}</a>
                  ),
                }}
              />
            </Card>
            <Card title="Machines">
              <ProfileMachines machines={status.Machines} column="State" inactive={whyInactive(status)} />
            </Card>
            <Card title="Versions">
              <Versions status={status} allowed={allowed} />
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}
