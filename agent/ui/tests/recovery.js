// recovery.js SCENE: on the Health page, the owner recovers jobs from the node c1. tests/integration/ui/ui_recovery.sh has
// the story.
import assert from "node:assert/strict";
import { launch } from "./browser.js";
import { owner, play } from "./owner.js";

const browser = await launch();
const { page, dialog, button, closed, inspect, open, row, see, submit } = await owner(browser, "health");
const problem = (job, text) => page.locator(".condition", { hasText: `job ${job}:` }).filter({ hasText: text });

async function decide(job, cause, label, ...said) {
  await button(label, problem(job, cause)).click();
  for (const text of said) await dialog.getByText(text).waitFor();
  await inspect(`health-${label.toLowerCase().replaceAll(" ", "-")}`);
  await submit(label);
  await closed();
  await problem(job, cause).waitFor({ state: "detached" });
}

const SCENES = {
  dead: {
    async "each way to recover says what it loses"() {
      await problem("notes", /by a failover, or .* by a restore/).waitFor();
      await inspect("health-dead-node");
      await decide(
        "notes",
        "waits for node c1",
        "Fail over",
        /The failover loses up to/,
        "Its backup is newer than the copy",
      );
    },
    async "a restore gives up a newer standby copy, and says so"() {
      await decide(
        "album",
        "waits for node c1",
        "Restore",
        /The restore loses/,
        "is newer than the backup, and is given up",
      );
    },
    async "the dialog that removes the node names the writes that only it has"() {
      await button("Remove", page.locator(".condition", { hasText: "node c1:" })).click();
      await dialog.getByText(/named volume notes of job notes may have newer data/).waitFor();
      await dialog.getByText(/scratch.g\[0\] has its named volume scratch on c1/).waitFor();
      assert.doesNotMatch(await dialog.innerText(), /No job has its data/);
      await inspect("health-remove");
    },
  },
  back: {
    async "the deletion of the other copy warns, and a button chooses between the copies"() {
      await open("storage");
      await button("Delete", row("notes", "may have newer data")).click();
      await see("Those writes exist only here");
      await open("health");
      await decide("notes", "may have newer data", "Keep the copy on s1", "their files stay");
    },
  },
  gone: {
    async "the removal agrees to the harms that it has shown, and the loss is accepted"() {
      await button("Remove", page.locator(".condition", { hasText: "node c1:" })).click();
      await dialog.getByText(/scratch.g\[0\] has its named volume/).waitFor();
      const [sent] = await Promise.all([page.waitForRequest((one) => one.method() === "DELETE"), submit("Remove")]);
      assert(new URL(sent.url()).searchParams.getAll("accept").includes("delete-data:default/scratch.g[0]"));
      await page.waitForURL("**/clients");
      await open("health");
      await decide("scratch", "has lost its", "Accept the loss");
    },
    async "a removed node's volume is forgotten"() {
      await open("storage");
      const orphan = row("photos", "removed node");
      await button("Forget", orphan).click();
      await inspect("volumes-forget");
      await submit("Forget");
      await orphan.waitFor({ state: "detached" });
    },
  },
};
await play(SCENES[process.argv[2]]);
await browser.close();
