// The dialogs that set up backups, change their settings, and show or change their secret.
import { useState } from "preact/hooks";
import { BACKUP_ROUTE, type BackupSettings, type BackupStatus, KEPT } from "../../api/backups";
import { put, save } from "../../api/http";
import { useRights } from "../../api/session";
import { intervalOf, intervalText } from "../../model/duration";
import { Action, Input, type Values } from "../action";
import { showUntilSaved } from "../new_secrets";
import { SecretInput } from "./secret_input";

const SECRET_FILE = "steppe-backup-secret.txt";
const EDGE = { "Only those of services": undefined, "All of them": true, "None of them": false };

/** Fails if the settings have changed since `status` was read. */
const write = (status: BackupStatus, body: object) =>
  put<{ Secret: string }>(`${BACKUP_ROUTE}?cas=${status.ModifyIndex ?? 0}`, body);

const showSecret = (secret: string) =>
  showUntilSaved({
    title: "Keep this secret outside the cluster",
    text: "It opens all backups, and without it none can be read.",
    fileName: SECRET_FILE,
    secret,
  });

function TargetFields({ before }: { before: BackupSettings | null }) {
  const [target, setTarget] = useState(before?.Target ?? "");
  const isNew = target !== before?.Target;
  return (
    <>
      <span onInput={(event) => setTarget((event.target as HTMLInputElement).value.trim())}>
        <Input
          name="target"
          label="Target"
          value={before?.Target}
          required
          hint="s3://BUCKET/PREFIX, or a directory that all servers share"
        />
      </span>
      {target.startsWith("s3://") && (
        <>
          <Input name="endpoint" label="S3 endpoint" value={before?.Endpoint} hint="Leave it empty for Amazon." />
          <Input name="region" label="Region" value={before?.Region} />
          <Input
            name="key"
            label="Access key id"
            required={isNew}
            hint={isNew ? undefined : "Leave both empty to keep the key."}
          />
          <SecretInput name="keySecret" label="Secret access key" required={isNew} />
        </>
      )}
      <SecretInput
        name="secret"
        label="Saved secret"
        hint="Only if the target has backups that this cluster cannot open."
      />
    </>
  );
}

function ScheduleFields({ before }: { before: BackupSettings }) {
  const edge = Object.entries(EDGE).filter(([, value]) => value !== undefined || before.Edge === undefined);
  const chosenFirst = edge.toSorted(([, a], [, b]) => Number(b === before.Edge) - Number(a === before.Edge));
  return (
    <>
      <Input
        name="trials"
        label="Trial restores"
        value={before.VerifyInterval ? intervalText(before.VerifyInterval) : ""}
        hint="The time between them. Leave it empty for none."
      />
      {KEPT.map((rule) => (
        <Input name={rule} label={`Keep ${rule.toLowerCase()}`} type="number" value={before[`Keep${rule}`]} required />
      ))}
      <Input name="edge" label="Volumes of edge nodes" options={chosenFirst.map(([text]) => text)} />
    </>
  );
}

function scheduleOf(values: Values) {
  // The API takes four zeros for "as before".
  if (KEPT.every((rule) => Number(values[rule]) === 0)) throw new Error("Keep at least one backup.");
  return {
    ...Object.fromEntries(KEPT.map((rule) => [`Keep${rule}`, Number(values[rule])])),
    VerifyInterval: values.trials?.trim() ? intervalOf(values.trials) : "0s",
    Edge: EDGE[values.edge as keyof typeof EDGE],
  };
}

async function setUp(status: BackupStatus, values: Values) {
  const { target = "", endpoint, region, key, keySecret, secret, interval = "" } = values;
  const Interval = intervalOf(interval);
  if (Interval === "0s") throw new Error("The interval must be at least 5s.");

  const { Secret } = await write(status, {
    Settings: {
      Target: target.trim(),
      Endpoint: endpoint?.trim(),
      Region: region?.trim(),
      Interval,
      ...(status.Settings && scheduleOf(values)),
    },
    Keys: { AccessKeyID: key?.trim(), SecretAccessKey: keySecret?.trim(), Secret: secret },
  });
  if (!status.Settings && !secret) showSecret(Secret);
}

export function ConfigureBackups({ status }: { status: BackupStatus }) {
  const before = status.Settings;
  const form = (
    <>
      <TargetFields before={before} />
      <Input
        name="interval"
        label="Interval"
        value={before ? intervalText(before.Interval) : "6h"}
        required
        hint="Such as 15m, 6h or 1d"
      />
      {before && <ScheduleFields before={before} />}
    </>
  );
  return (
    <Action
      label={before ? "Change" : "Set up"}
      kind={before ? undefined : "primary"}
      allowed={useRights().has("management")}
      ask={before ? "Change backups" : "Set up backups"}
      text={form}
      run={(values) => setUp(status, values)}
    />
  );
}

/** The browser makes it, so that its owner has it before any backup depends on it. */
function NextSecret() {
  const [secret] = useState(() => {
    const digits = Array.from(crypto.getRandomValues(new Uint8Array(32)), (byte) => byte.toString(16).padStart(2, "0"));
    return `steppe-backup-${digits.join("")}`;
  });
  return (
    <>
      <span class="paragraph">
        The backups stay, and the old secret then no longer opens them. Keep it while this page says that the secret is
        being changed. Whoever has copied the target before can still read it, also its later backups: against that,
        choose a new target too.
      </span>
      <code class="paragraph">{secret}</code>
      <input type="hidden" name="next" value={secret} />
      <button type="button" onClick={() => save(SECRET_FILE, [`${secret}\n`])}>
        Download
      </button>
    </>
  );
}

export function SecretActions({ status }: { status: BackupStatus }) {
  const allowed = useRights().has("management");
  const change = async ({ next, saved }: Values) => {
    if (!saved) throw new Error("Save the new secret first, and tick the box.");
    const { Secret } = await write(status, { Keys: { NextSecret: next } });
    if (Secret !== next) throw new Error("The secret is unchanged: upgrade the servers first.");
  };
  return (
    <>
      <Action
        label="Show the secret"
        allowed={allowed}
        ask="Show the secret of the backups?"
        text="Backups that are being made begin again."
        run={async () => showSecret((await put<{ Secret: string }>(BACKUP_ROUTE, {})).Secret)}
      />
      {!status.Paused && !status.SecretChange && (
        <Action
          label="Change the secret"
          allowed={allowed}
          ask="Change the secret of the backups?"
          text={<NextSecret />}
          fields={[{ name: "saved", label: "I have saved the new secret outside the cluster", type: "checkbox" }]}
          run={change}
          done="The change has begun."
        />
      )}
    </>
  );
}
