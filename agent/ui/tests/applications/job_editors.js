// Two people edit one job or one variable at once, and no change is lost unannounced.
import assert from "node:assert/strict";
import { call, runJob } from "../browser.js";
import { deployed, itemsOf, jobOf, project, purge, runSteps, signIn, sleeper } from "./owner.js";

const [slower, faster] = [await signIn(), await signIn()];
const both = (step) => Promise.all([slower, faster].map(step));
const envOf = async (id) => (await jobOf(id)).TaskGroups[0].Tasks[0].Env;

async function edit(one, id, old, fresh) {
  await one.replace(old, fresh);
  await one.plan();
  await one.run(id);
}

/** The plan tells of the other's change, and Run asks first. */
async function isAnnounced(id) {
  await slower.plan();
  await slower.see(`Somebody has changed ${id} since you opened it.`);
  await slower.press("Run");
  await slower.see(`Run it, although ${id} has changed?`);
}

async function giveUp() {
  await slower.submit("Cancel");
  await slower.follow("Jobs");
}

await runSteps({
  async "a file that was changed while it was open"() {
    await runJob(sleeper("web", { task: 'env {\nA = "a0"\nB = "b0"\n}' }));
    await both((one) => one.open("jobs/web@default/edit"));
    await slower.replace("b0", "b1");
    await edit(faster, "web", "a0", "a1");
    await isAnnounced("web");
    await slower.submit("Cancel");
    await slower.see('env.A = "a1" → "a0"');
    await slower.look("plan-overtaken");
    assert.deepEqual(await envOf("web"), { A: "a1", B: "b0" });
  },
  async "a file that was changed after the plan"() {
    await faster.press("Edit");
    await edit(faster, "web", "a1", "a2");
    await slower.press("Run");
    await slower.submit("Run");
    await slower.see("Somebody else has changed this job meanwhile");
    assert.deepEqual(await envOf("web"), { A: "a2", B: "b0" });

    await slower.submit("Cancel");
    await slower.press("Back");
    await slower.replace("a0", "a2");
    await isAnnounced("web");
    await slower.submit("Run");
    await slower.page.waitForURL("**/jobs/web@default");
    assert.deepEqual(await envOf("web"), { A: "a2", B: "b1" });
  },
  async "two counts"() {
    await deployed("web");
    await both((one) => one.open("jobs/web@default"));
    await slower.press("Scale");
    await faster.confirm("Scale", { Count: "2" });
    await slower.dialog.getByLabel("Count").fill("3");
    await slower.submit("Scale");
    await slower.see("Somebody else has changed this job meanwhile");
    assert.equal((await jobOf("web")).TaskGroups[0].Count, 2);
  },
  async "a count that was changed while the file was open"() {
    await slower.open("jobs/web@default/edit");
    await slower.replace("b1", "b2");
    await faster.see("2 of 2");
    await faster.confirm("Scale", { Count: "3" });
    await isAnnounced("web");
    await slower.submit("Run");
    await slower.page.waitForURL("**/jobs/web@default");
    assert.equal((await jobOf("web")).TaskGroups[0].Count, 3);
    await purge("web");
  },
  async "two forms with one name"() {
    await both(async (one) => {
      await one.open("deploy");
      const fields = { Name: "twin", Image: "busybox:1", "Secret name": "KEY" };
      for (const [label, value] of Object.entries({ ...fields, "Secret value": one === faster ? "first" : "second" }))
        await one.page.getByLabel(new RegExp(`^${label}`)).fill(value);
    });
    await faster.press("Deploy");
    await faster.page.waitForURL("**/jobs/twin@default");
    await slower.press("Deploy");
    await slower.see("The job twin exists");
    assert.deepEqual(await itemsOf("nomad/jobs/twin"), { KEY: "first" });
    await purge("twin");
  },
  async "a project whose secret was rotated while it was open"() {
    await slower.open("jobs/run");
    await slower.editor.fill(project("name: pair\n# no remark\n"));
    await slower.env.fill("API_KEY=old");
    await slower.plan();
    await slower.run("pair");

    await slower.press("Edit");
    await slower.replace("calm", "glad");
    await call("PUT", "/v1/var/nomad/jobs/pair/web/web", { Items: { API_KEY: "rotated" } });
    await isAnnounced("pair");
    await slower.see("API_KEY of the service web keeps the value that was set in its variable");
    await slower.submit("Run");
    await slower.page.waitForURL("**/jobs/pair@default");
    assert.deepEqual(await itemsOf("nomad/jobs/pair/web/web"), { API_KEY: "rotated" });
  },
  async "a project of which the other has changed only a comment"() {
    await both((one) => one.open("jobs/pair@default/edit"));
    await slower.replace("glad", "sad");
    await edit(faster, "pair", "no remark", "a remark");
    await isAnnounced("pair");
    await giveUp();
    assert.match((await itemsOf("nomad/jobs/pair/~source")).Compose, /a remark/);
    await purge("pair");
  },
  async "a variable"() {
    await call("PUT", "/v1/var/shared", { Items: { key: "first" } });
    await both(async (one) => {
      await one.open("variables/var/shared@default");
      await one.press("Edit");
      await one.page.getByLabel("Value", { exact: true }).fill(one === faster ? "earlier" : "later");
    });
    await faster.press("Save");
    await slower.see("This variable has changed since you began");
    await slower.press("Save");
    await slower.see("Somebody else has created, changed or locked shared");
    assert.equal(await slower.page.getByLabel("Value", { exact: true }).inputValue(), "later");
    assert.deepEqual(await itemsOf("shared"), { key: "earlier" });

    await faster.press("Delete");
    await call("PUT", "/v1/var/shared", { Items: { key: "newest" } });
    await faster.submit("Delete");
    await faster.see("Somebody else has created, changed or locked shared");
  },
});
