// Scaling, runs, logs, files and content on the pages of jobs.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { call, runJob, until } from "../browser.js";
import { deployed, jobOf, purge, runSteps, signIn, sleeper } from "./owner.js";

const { page, dialog, button, confirm, follow, look, open, plan, press, replace, run, see, submit } = await signIn();
const countOf = async (id) => (await jobOf(id)).TaskGroups[0].Count;
const liveRuns = async (id) => (await call("GET", `/v1/jobs?prefix=${id}/`)).filter((job) => !job.Stop);
const row = (name) => page.getByRole("row", { name });

await runJob(sleeper("web", { task: 'env { MOOD = "calm" }' }));
await deployed("web");

await runSteps({
  async "pasted text is found, and a line links to its allocation"() {
    await open("logs");
    for (const text of ["/items?id=2", "ID=2 (ok)"]) {
      await page.getByLabel("Pattern").fill(text);
      await press("Search");
      await see("GET /items?id=2 (ok)");
    }
    await look("log-search");
    await page.getByRole("log").getByRole("link").first().click();
    await page.waitForURL("**/allocations/*");
  },
  async "Files says where a container's files are, and that secrets are not shown"() {
    await follow("Files");
    await see("copy it to /local");
    await follow("t/");
    await follow("secrets/");
    await see("A task's secrets are never shown here");
    await look("files-secrets");
  },
  async "an edit keeps the scaled count, unless it changes that"() {
    await open("jobs/web@default");
    await confirm("Scale", { Count: "3" });
    await follow("Definition");
    await see("The group g is scaled to 3, which this file does not say.");
    await press("Edit");
    await see("The group g is scaled to 3.");
    await look("edit-scaled");
    await replace("calm", "glad");
    await plan();
    await see("The group g stays scaled to 3.");
    await run("web");
    assert.equal(await countOf("web"), 3);

    await press("Edit");
    await replace('group "g" {', 'group "g" {\ncount = 1');
    await plan();
    await see("count = 3 → 1");
    await run("web");
    assert.equal(await countOf("web"), 1);
  },
  async "unsaved text outlasts the switch to JSON, and Back on the plan"() {
    await press("Edit");
    await replace("glad", "unsaved");
    await page.getByLabel("Form").selectOption("JSON");
    await see("This lacks your unsaved changes to the file");
    await page.getByLabel("Form").selectOption("file");
    await plan();
    await page.goBack();
    await press("Edit");
    await see('MOOD = "unsaved"');
    await press("Discard it");
    await see('MOOD = "glad"');
  },
  async "a group with a fixed port is scaled back while its deployment is stuck"() {
    await runJob(sleeper("fixed", { group: 'network {\nport "p" { static = 8099 }\n}' }));
    await deployed("fixed");
    await open("jobs/fixed@default");
    await press("Scale");
    await see("each instance needs a node of its own");
    await submit("Cancel");
    await confirm("Scale", { Count: "2" });
    await see("Deployment of version 1");
    await assert.rejects(call("PUT", "/v1/job/fixed/scale", { Target: { Group: "g" }, Count: 1 }), /blocked/);
    await confirm("Scale", { Count: "1" });
    await deployed("fixed");
    assert.equal(await countOf("fixed"), 1);
  },
  async "Start counts only the jobs that were stopped"() {
    await call("DELETE", "/v1/job/fixed");
    await open("jobs");
    await row(/fixed.*stopped/).waitFor();
    await row(/^.*\bweb\b/)
      .getByRole("checkbox")
      .check();
    assert.equal(await button("Start").count(), 0);
    await row(/fixed/).getByRole("checkbox").check();
    await press("Start");
    await see("Started 1 job.");
    for (const id of ["web", "fixed"]) await purge(id);
  },
  async "a parent counts its runs, asks before an overlap, and stops them with it"() {
    const job = 'type = "batch"\nperiodic {\ncrons = ["0 0 1 1 *"]\nprohibit_overlap = true\n}';
    await runJob(sleeper("nightly", { job }));
    await open("jobs/nightly@default");
    await press("Launch now");
    await row(/periodic-.*running/).waitFor();
    await press("Launch now");
    await see("Launch nightly beside its last run?");
    await submit("Cancel");

    await follow("Jobs");
    await row(/nightly on standby 1 /).waitFor();
    await follow("nightly");
    await press("Stop");
    await see("1 unfinished run will be stopped");
    await submit("Stop");
    await until("the run is stopped", async () => (await liveRuns("nightly")).length === 0);
    await purge("nightly");
  },
  async "a run that outlasts its parent is listed"() {
    await runJob(sleeper("report", { job: 'type = "batch"\nparameterized {}' }));
    await call("PUT", "/v1/job/report/dispatch", {});
    for (const query of ["", "?purge=true"]) {
      await call("DELETE", `/v1/job/report${query}`);
      await open("jobs?search=report");
      await row(/report\/dispatch-.*running/).waitFor();
    }
    await look("jobs-runs");
    for (const { ID } of await liveRuns("report")) await purge(ID);
  },
  async "content that a job needs is removed by a tick"() {
    writeFileSync("notes.txt", "some words");
    await open("content");
    await page.getByLabel("File", { exact: true }).setInputFiles("notes.txt");
    await press("Upload");
    await see(/source = "steppe:/);
    const task = await page.getByLabel("Artifact block").innerText();
    await runJob(sleeper("needy", { job: 'type = "batch"\nparameterized {}', task }));

    await page.reload();
    await button("Remove", row(/artifact.*needy/)).click();
    await submit("Remove");
    await see("Purge that job first, or tick the box.");
    await look("content-remove");
    await dialog.getByRole("checkbox").check();
    await submit("Remove");
    await dialog.waitFor({ state: "detached" });
    await purge("needy");
  },
});
