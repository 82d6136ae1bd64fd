// A Compose project in the editor: its name, its secrets, and what opens after a revert.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { call, programs, until } from "../browser.js";
import { deployed, itemsOf, jobOf, project, purge, runSteps, signIn, taskHas } from "./owner.js";

const { page, confirm, editor, env, follow, look, open, plan, press, replace, run, see, text } = await signIn();
const SECRETS = "nomad/jobs/wiki/web/web";

async function paste(file, entries, name = "") {
  await open("jobs/run");
  await editor.fill(file);
  await page.getByLabel("Project name").fill(name);
  await env.fill(entries);
  await plan();
}
const keyInUse = async (id) => {
  const [, item] = /secret\.compose\.(\w+)/.exec((await jobOf(id)).TaskGroups[0].Tasks[0].Env.API_KEY);
  return (await itemsOf(`nomad/jobs/${id}/web/web`))[item];
};

await runSteps({
  async "an indented paste is a Compose file, and its first plan is short and has no warning"() {
    await paste(project("name: wiki\n").replace(/^(?=.)/gm, "  "), "API_KEY=key-old");
    await see("All allocations can be placed.");
    assert.equal(await page.locator(".notice.warn:visible").count(), 0);
    assert(await page.getByRole("group", { name: "Changes" }).isHidden());
    await look("plan-new");
    await run("wiki");
    await deployed("wiki");
  },
  async "a rotated secret stays through an edit"() {
    await follow(SECRETS);
    await see("reads API_KEY.");
    await press("Edit");
    await page.getByLabel("Value", { exact: true }).fill("key-ROTATED");
    await press("Save");
    await confirm("Restart");
    await taskHas("wiki", "API_KEY=key-ROTATED");

    await follow("project's editor");
    assert.match(await env.inputValue(), /^API_KEY=["']?key-ROTATED["']?$/);
    await replace("calm", "glad");
    await plan();
    await run("wiki");
    await taskHas("wiki", "MOOD=glad");
    await taskHas("wiki", "API_KEY=key-ROTATED");
    assert.deepEqual(await itemsOf(SECRETS), { API_KEY: "key-ROTATED" });
    await deployed("wiki");
  },
  async "after a revert, the editor has the file and the secret that run"() {
    await open("jobs/wiki@default/edit");
    await replace("busybox:1", "busybox:broken");
    await env.fill("API_KEY=key-bad");
    await plan();
    await see("API_KEY of the service web gets another value");
    await run("wiki");
    await follow("Versions");
    await confirm("Revert");
    await until("it is reverted", async () => !JSON.stringify(await jobOf("wiki")).includes("broken"));

    await open("jobs/wiki@default/edit");
    assert.match(await env.inputValue(), /key-ROTATED/);
    await see("glad");
    assert.doesNotMatch(await text(), /broken/);
  },
  async "a file that cannot be kept is reported, and nothing runs"() {
    const { Version } = await jobOf("wiki");
    await replace("glad", "sad");
    await plan();
    await page.route(/~source/, (route) => (route.request().method() === "PUT" ? route.abort() : route.continue()));
    await press("Run");
    await see("Run failed");
    assert.equal((await jobOf("wiki")).Version, Version);
    await page.unrouteAll();
    await run("wiki");
  },
  async "the typed name holds against the file's, also at the next edit"() {
    const { Version } = await jobOf("wiki");
    await paste(project("name: wiki\n"), "API_KEY=test", "wiki-test");
    await run("wiki-test");
    await press("Edit");
    await replace("calm", "glad");
    await plan();
    await run("wiki-test");
    assert.equal((await jobOf("wiki")).Version, Version);
    assert.deepEqual([await keyInUse("wiki"), await keyInUse("wiki-test")], ["key-ROTATED", "test"]);
    for (const id of ["wiki", "wiki-test"]) await purge(id);
  },
  async "the editor finds the earlier file of `compose up` too"() {
    mkdirSync("blog");
    for (const mood of ["first", "second"]) {
      writeFileSync("blog/compose.yaml", project().replace("calm", mood));
      writeFileSync("blog/.env", `API_KEY=${mood}`);
      execFileSync(`${programs}/steppe`, ["compose", "up"], { cwd: "blog", stdio: "pipe" });
    }
    await call("PUT", "/v1/job/blog/revert", { JobID: "blog", JobVersion: 0 });
    await open("jobs/blog@default/edit");
    assert.match(await env.inputValue(), /first/);
    await see("MOOD: first");
  },
  async "an unchanged `compose up` keeps the secret that the editor has set, and `var patch` reaches it"() {
    const steppe = (...words) => execFileSync(`${programs}/steppe`, words, { cwd: "blog", stdio: "pipe" });
    steppe("var", "patch", "nomad/jobs/blog/web/web", "API_KEY=leaked");
    await open("jobs/blog@default/edit");
    await env.fill("API_KEY=fresh");
    await plan();
    await run("blog");

    steppe("compose", "up");
    assert.equal(await keyInUse("blog"), "fresh");
    steppe("var", "patch", "nomad/jobs/blog/web/web", "API_KEY=patched");
    assert.equal(await keyInUse("blog"), "patched");
    await purge("blog");
  },
  async "a purged project behaves the same when it is run again"() {
    const file = `services:
  once: {image: "busybox:1", command: "sh -c 'echo x >>/data/log'", volumes: ["data:/data"]}
volumes: {data: {}}`;
    const jobs = [];
    for (let round = 0; round < 2; round++) {
      await paste(file, "", "once");
      await run("once");
      await until("it completes", async () => (await call("GET", "/v1/job/once/overview")).State === "completed");
      const { Meta, TaskGroups } = await jobOf("once");
      jobs.push({ Meta, TaskGroups });
      await purge("once");
    }
    assert.deepEqual(jobs[1], jobs[0]);
  },
});
