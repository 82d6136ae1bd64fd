// The channel that the cluster follows: its newest version, the fixes in it, and the policy.
import { api, ifStill, put, remove } from "../api/http";
import { useLive } from "../api/live";
import { go } from "../router";
import { Action, type Values } from "./action";
import { Ago, Card, Empty, Facts, Loaded, Notice } from "./basics";
import { Table } from "./table";

interface Settings {
  URL: string;
  Key: string;
  Policy: string;
  Rollout: { Window: string; WindowDuration: string; TimeZone: string } | null;
}
interface Fix {
  ID: string;
  Package: string;
  Urgency: string;
  Description: string;
}
interface Standing {
  Channel: { Settings: Settings; Index: { Version: string; Fixes: Fix[] } | null; Checked?: string } | null;
  State: string;
  Problem: string;
  Revision: number;
}

function Follow({ before, path, allowed }: { before?: Settings; path: string; allowed: boolean }) {
  const save = ({ url = "", key, policy, window }: Values) => {
    const kept = before?.Rollout?.Window ? before.Rollout : undefined;
    const rollout = {
      ...before?.Rollout,
      Window: window,
      WindowDuration: window ? (kept?.WindowDuration ?? "3h") : "0s",
      TimeZone: kept?.TimeZone ?? Intl.DateTimeFormat().resolvedOptions().timeZone,
    };
    const Rollout = policy === "rollout" ? rollout : null;
    return put(path, { Settings: { ...before, URL: url.trim(), Key: key, Policy: policy, Rollout } });
  };

  return (
    <Action
      label={before ? "Change" : "Follow a channel"}
      allowed={allowed}
      ask="Follow a channel"
      text="The page that you got the image from has the address and the key."
      fields={[
        { name: "url", label: "Address", value: before?.URL, required: !before },
        { name: "key", label: "Key", type: "lines", value: before?.Key, required: true },
        {
          name: "policy",
          label: "For a new version",
          options: before?.Policy === "announce" ? ["announce", "rollout"] : ["rollout", "announce"],
        },
        {
          name: "window",
          label: "Window for rollouts",
          value: before?.Policy === "rollout" ? before.Rollout?.Window : "0 2 * * *",
          hint: "A cron expression: 0 2 * * * opens it at 2:00 each night, for three hours. Empty: at any time.",
        },
      ]}
      run={save}
    />
  );
}

function Fixes({ of }: { of: Fix[] }) {
  return (
    <Table
      label="List of security fixes"
      rows={of}
      rowKey={(fix) => fix.ID}
      empty={null}
      columns={[
        { name: "Security fix", cell: (fix) => fix.ID },
        { name: "Package", cell: (fix) => fix.Package },
        { name: "Urgency", cell: (fix) => fix.Urgency, wide: true },
        { name: "Description", cell: (fix) => fix.Description, wide: true },
      ]}
    />
  );
}

export function Channel({ allowed }: { allowed: boolean }) {
  const live = useLive<Standing>("/v1/channel", { poll: 3000 });
  const channel = live.data?.Channel;
  const version = channel?.Index?.Version ?? "";
  const path = ifStill("/v1/channel", live.data?.Revision ?? 0);
  const actions = (
    <>
      {["available", "failed"].includes(live.data?.State ?? "") && (
        <Action
          label="Upgrade"
          kind="primary"
          allowed={allowed}
          run={async () => go(api`rollouts/new?image=${version}`)}
        />
      )}
      {channel && <Action label="Check now" allowed={allowed} run={() => put("/v1/channel/check")} done="Checked." />}
      {live.data && <Follow before={channel?.Settings} path={path} allowed={allowed} />}
      {channel && <Action label="Leave" kind="danger" allowed={allowed} ask="Stop updates?" run={() => remove(path)} />}
    </>
  );

  return (
    <Card title="Updates" actions={actions}>
      <Loaded live={live} what="the channel">
        {({ State, Problem }) =>
          !channel ? (
            <Empty title="No channel">Follow one, and the machines get new images by themselves.</Empty>
          ) : (
            <>
              {Problem && <Notice tone="warn">{Problem}</Notice>}
              <Facts
                of={{
                  "Newest version": version,
                  State,
                  Channel: channel.Settings.URL || "imported by hand",
                  Policy: channel.Settings.Policy,
                  Window: channel.Settings.Rollout?.Window,
                  Checked: <Ago time={channel.Checked} />,
                }}
              />
              <Fixes of={channel.Index?.Fixes ?? []} />
            </>
          )
        }
      </Loaded>
    </Card>
  );
}
