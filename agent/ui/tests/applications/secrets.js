// A variable's page, a changed secret on its way to the task, and the secrets of a purged job.
import assert from "node:assert/strict";
import { call, until } from "../browser.js";
import { deployed, itemsOf, jobOf, purge, runSteps, signIn, taskHas } from "./owner.js";

const { page, dialog, button, confirm, follow, look, open, press, see, submit } = await signIn();
const field = (label) => page.getByLabel(label, { exact: true });

async function fillForm(fields) {
  await open("deploy");
  for (const [label, value] of Object.entries(fields)) await page.getByLabel(new RegExp(`^${label}`)).fill(value);
}
const SHOP = { Name: "shop", Image: "nginx:latest ", "Secret name": "KEY" };

await runSteps({
  async "the form deploys on Enter, whatever space follows the image"() {
    await fillForm({ ...SHOP, "Secret value": "old" });
    await page.keyboard.press("Enter");
    await page.waitForURL("**/jobs/shop@default");
    await deployed("shop");
  },
  async "a saved secret names its task, on its page and in Health, until the restart"() {
    await follow("nomad/jobs/shop");
    await press("Edit");
    await field("Value").fill("new");
    await press("Save");
    await see("These tasks of shop hold an old value until they restart: app.");
    await look("variable-outdated");

    await open("health");
    await see('Task "app" holds an old value of the variable nomad/jobs/shop.');
    await button("Restart").waitFor();
    await page.goBack();
    await confirm("Restart");
    await page.getByText("hold an old value").waitFor({ state: "detached" });
    await taskHas("shop", "KEY=new");
    const conditions = async () => (await call("GET", "/v1/conditions")).Conditions.map((one) => one.Kind);
    await until("the condition ends", async () => !(await conditions()).includes("secret-outdated"));
  },
  async "Delete names the job that uses the variable"() {
    await open("variables/var/nomad/jobs/shop@default");
    await press("Delete");
    await see("It is used by shop.");
    await look("variable-delete");
    await submit("Cancel");
    assert.deepEqual(await itemsOf("nomad/jobs/shop"), { KEY: "new" });
  },
  async "Purge says what stays, the form replaces that secret if asked, and Purge deletes it if asked"() {
    await open("jobs/shop@default");
    await confirm("Stop");
    await press("Purge");
    await see("Its secrets stay under Variables, unless you delete them here: nomad/jobs/shop.");
    await submit("Purge");
    await page.waitForURL("**/jobs");

    await fillForm({ ...SHOP, "Secret value": "third", "Volume path": "/etc" });
    await page.getByLabel("Begin with the image's files").check();
    await press("Deploy");
    await page.getByLabel("Replace the stored secret").check();
    assert.deepEqual(await itemsOf("nomad/jobs/shop"), { KEY: "new" });
    await look("deploy-again");
    await press("Deploy");
    await page.waitForURL("**/jobs/shop@default");
    // The image's program needs its files in /etc.
    await taskHas("shop", "KEY=third");
    await deployed("shop");

    await press("Scale");
    await dialog.getByLabel("Count").fill("2");
    await see("Several instances may write to the data in shop at once.");
    await submit("Cancel");

    await confirm("Stop");
    await press("Purge");
    await see("Its data stays");
    await look("purge");
    await dialog.getByLabel("Delete its secrets too").check();
    await submit("Purge");
    await page.waitForURL("**/jobs");
    assert.deepEqual(await call("GET", "/v1/vars?prefix=nomad/jobs/shop"), []);
  },
  async "a wrong container port is a fault, and a form's volume is not shared unasked"() {
    await fillForm({ Name: "deaf", Image: "nginx:latest", "Container port": "81", "Volume path": "/data" });
    await press("Deploy");
    await see("is not ready yet");
    assert.notEqual((await call("GET", "/v1/job/deaf/overview")).State, "up");

    await press("Scale");
    await dialog.getByLabel("Count").fill("2");
    await submit("Scale");
    await see("The instances would share the data in deaf.");
    await look("scale-volume");
    assert.equal((await jobOf("deaf")).TaskGroups[0].Count, 1);
    await purge("deaf");
  },
  async "paths and keys are checked, and a long value gets its lines"() {
    await open("variables/new");
    await field("Key").fill("key ");
    await field("Value").fill("one\ntwo\nthree");
    assert.equal(await field("Value").getAttribute("rows"), "3");
    for (const path of ["/lead", "a/../b", "a b", "a//b"]) {
      await field("Path").fill(path);
      await press("Save");
      await see("Path: use up to 128 letters");
      await press("Dismiss");
    }
    await field("Path").fill("a/b");
    await look("variable-form");
    await press("Save");
    await see("No job that you may read names this variable.");
    assert.deepEqual(await itemsOf("a/b"), { key: "one\ntwo\nthree" });
  },
  async "a variable with a leading slash, from the API, can be opened and deleted"() {
    await call("PUT", "/v1/var//lead", { Items: { stray: "1" } });
    await open("variables");
    await follow("/lead");
    await see("stray");
    await confirm("Delete");
    assert(!(await call("GET", "/v1/vars")).some((one) => one.Path === "/lead"));
  },
});
