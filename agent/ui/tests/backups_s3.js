// backups_s3.js ENDPOINT RESTORES: the Backups page with an S3 server that checks signatures, and the job "notes".
// The node's restic fails a restore while the file RESTORES says "fail", and waits while it says "hang".
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { call, launch, until } from "./browser.js";
import { owner, play, steppe } from "./owner.js";

const [endpoint, restores] = process.argv.slice(2);
const { AWS_ACCESS_KEY_ID: keyId, AWS_SECRET_ACCESS_KEY: key } = process.env;
const SECRET = /^steppe-backup-[0-9a-f]{64}$/;

const browser = await launch();
const { page, dialog, button, closed, confirm, fill, follow, inspect, onPhone, open, press, row, see, submit } =
  await owner(browser, "backups");
const status = () => call("GET", "/v1/operator/backup");
const notes = async () => (await status()).Repositories.find((one) => one.JobID === "notes");
const isSet = (time) => Date.parse(time) > 0;
const idle = () =>
  until(
    "the repositories are idle",
    async () => (await status()).Repositories.every((one) => !one.Activity && isSet(one.CheckedAt)),
    180,
  );
let secret, former;

async function fillTarget(secretKey) {
  await press("Set up");
  await fill("Target", "s3://backups/home");
  await fill("S3 endpoint", endpoint);
  await fill("Access key id", keyId);
  await fill("Secret access key", secretKey);
}

async function restoreLatest() {
  await press("Restore");
  await see("is restored on node s1 from backup");
  await submit("Restore");
  await closed();
}

await play({
  async "the set-up refuses a bad interval and a wrong key, which it does not show"() {
    await fillTarget("wrong");
    assert.equal(await dialog.getByLabel("Secret access key").getAttribute("type"), "password");
    await fill("Interval", "6");
    await submit("Set up");
    await see("with its unit");
    await fill("Interval", "1d");
    await submit("Set up");
    await see("SignatureDoesNotMatch");
    await inspect("backups-set-up");

    await fill("Secret access key", key);
    await submit("Set up");
    await closed();
    assert.equal((await status()).Settings.Interval, 86400e9);
  },
  async "the secret stays until it is saved, and can be shown again"() {
    secret = await page.getByText(SECRET).innerText();
    await follow("Health");
    await page.goBack();
    await see(secret);
    await press("I have saved it");
    await page.getByText(SECRET).waitFor({ state: "detached" });
    await confirm("Show the secret");
    await see(secret);
    await press("I have saved it");
  },
  async "a job's page of backups verifies, and lists a new backup at once"() {
    await until("the job has a backup", async () => (await notes())?.Latest, 180);
    await open("backups?job=notes&namespace=default");
    await press("Verify");
    await until("it is verified", async () => isSet((await notes()).RestoredAt), 120);
    await onPhone(() => row("notes.g[0]").locator("td:last-child time").waitFor());

    const before = (await notes()).Latest.ID;
    await press("Back up now");
    const latest = await until(
      "there is another",
      async () => [(await notes()).Latest.ID].find((id) => id !== before),
      120,
    );
    await row(latest.slice(0, 8)).waitFor({ timeout: 30_000 });
  },
  async "a restore is refused if it is not the one that was planned"() {
    const refused = call("PUT", "/v1/backups/restore", { TargetJob: "notes", Confirmed: "0000000000000000" });
    await assert.rejects(refused, /409 .*The plan has changed/);
    assert.equal((await notes()).Restore, null);
  },
  async "a running restore can be cancelled, which is no failure"() {
    writeFileSync(restores, "hang");
    await restoreLatest();
    await press("Cancel the restore");
    await row("notes.g[0]", "current").waitFor();
  },
  async "a failed restore shows on Backups, Health and the job's page, until it is dismissed"() {
    writeFileSync(restores, "fail");
    await restoreLatest();
    await see("The last restore failed");
    await row("failing", "the disk is on fire").waitFor();
    await inspect("backups-failed-restore");
    await open("jobs/notes@default");
    await see("its last restore has failed");
    await open("health");
    await see("restore of notes.g[0] has failed");
    await inspect("health-failed-restore");

    writeFileSync(restores, "");
    await press("Dismiss");
    await page.getByText("restore of notes.g[0] has failed").waitFor({ state: "detached" });
    await open("backups");
    await row("notes.g[0]", "current").waitFor();
  },
  async "a chosen repository comes into view, and its restore says what it replaces"() {
    await page.setViewportSize({ width: 1366, height: 420 });
    await follow("notes.g[0]");
    const heading = page.getByRole("heading", { name: "Backups of notes.g[0]" });
    await until("its list is in view", async () => (await heading.boundingBox()).y < 420, 10);
    await page.setViewportSize({ width: 1366, height: 860 });

    await press("Restore");
    await see("takes the place of the data that notes.g[0] has on node s1");
    await inspect("backups-restore");
    await submit("Restore");
    await until("it is restored", async () => (await notes()).Restore.Status === "complete", 180);
  },
  async "two editors lose no change, and a trial restore comes on its schedule"() {
    const other = await owner(browser, "backups");
    await press("Change");
    for (const rule of ["last", "daily", "weekly", "monthly"]) await fill(`Keep ${rule}`, "0");
    await submit("Change");
    await see("Keep at least one backup");
    await inspect("backups-change");

    const restored = (await notes()).RestoredAt;
    await other.confirm("Change", { "Trial restores": "20s" });
    await fill("Keep last", "9");
    await submit("Change");
    await see("The setup of backups has changed since it was read");
    await submit("Cancel");
    await see("every 20s");
    assert.equal((await status()).Settings.KeepLast, 8);

    await until("a trial has come unasked", async () => (await notes()).RestoredAt !== restored, 180);
    await other.page.close();
    await confirm("Change", { "Trial restores": "" });
    await see("on request");
  },
  async "the secret is changed"() {
    await press("Change the secret");
    const next = await dialog.getByText(SECRET).innerText();
    await submit("Change the secret");
    await see("Save the new secret first");
    await inspect("backups-new-secret");
    await dialog.getByLabel("I have saved").check();
    await submit("Change the secret");
    await see("The secret is being changed");
    await until("it has ended", async () => !(await status()).SecretChange, 300);
    assert.match(steppe("backup", "verify"), /notes.g\[0\]: verified/);
    [secret, former] = [next, secret];
  },
  async "paused backups offer nothing that they refuse"() {
    await idle();
    await confirm("Pause");
    await see("this cluster only reads the target");
    assert.equal(await button("Back up now").count(), 0);
  },
  async "disabled backups come back with the saved secret, and not with the former one"() {
    await confirm("Disable");
    await fillTarget(key);
    await fill("Saved secret", former);
    await submit("Set up");
    await see("give their secret");
    await inspect("backups-saved-secret");

    await fill("Saved secret", secret);
    await submit("Set up");
    await press("Do it anyway");
    await follow("notes.g[0]");
    await button("Restore").waitFor();
  },
});
await browser.close();
