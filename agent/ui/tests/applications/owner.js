// What the tests of applications share: a signed-in owner, small jobs, and a runner of steps.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { agent, call, launch, openPage, person, programs, rootToken, until } from "../browser.js";
import { photograph } from "../screenshots.js";

const browser = await launch();

export async function signIn() {
  const { page } = await openPage(browser);
  await page.goto(`${agent}/ui/jobs`);
  await page.locator("input[type=password]").fill(rootToken);
  await page.keyboard.press("Enter");
  const acts = person(page);
  await acts.see("Run a job");

  const dialog = page.getByRole("dialog");
  const editor = page.getByRole("textbox", { name: "Job file" });
  const text = async () => (await editor.locator(".cm-line").allTextContents()).join("\n");
  return {
    ...acts,
    page,
    dialog,
    editor,
    text,
    env: page.getByLabel("Variables, as in .env"),
    open: (path) => page.goto(`${agent}/ui/${path}`),
    submit: (name) => acts.button(name, dialog).click(),
    async replace(old, fresh) {
      await until(`the editor has ${old}`, async () => (await text()).includes(old));
      await editor.fill((await text()).replace(old, fresh));
    },
    async plan() {
      await acts.press("Plan");
      await acts.see("Plan for");
    },
    async run(id) {
      await acts.press("Run");
      await page.waitForURL(`**/jobs/${id}@default`);
    },
    /** Checks the page in both sizes and themes, and saves it with large text too. */
    async look(name) {
      assert.deepEqual(await photograph(page, name), []);
      await page.evaluate(() => (document.documentElement.style.fontSize = "200%"));
      await page.screenshot({ path: `/src/build/screenshots/${name}-large.png`, fullPage: true });
      await page.evaluate(() => (document.documentElement.style.fontSize = ""));
    },
  };
}

export const sleeper = (id, { job = "", group = "", task = "" } = {}) => `job "${id}" {
  ${job || 'update { min_healthy_time = "1s" }'}
  group "g" {
    ${group}
    task "t" {
      driver      = "docker"
      kill_signal = "SIGKILL"
      config {
        image = "busybox:1"
        args  = ["sh", "-c", "echo 'GET /items?id=2 (ok)'; exec sleep 9999"]
      }
      ${task}
    }
  }
}`;

export const project = (extra = "") => `${extra}services:
  web:
    image: busybox:1
    command: sleep 9999
    stop_signal: SIGKILL
    environment: {API_KEY: "\${API_KEY}", MOOD: calm}
`;

export const jobOf = (id) => call("GET", `/v1/job/${id}`);
export const itemsOf = async (path) => (await call("GET", `/v1/var/${path}`)).Items;
export const purge = (id) => call("DELETE", `/v1/job/${id}?purge=true`);
export const deployed = (id) =>
  until(`${id} is deployed`, async () => {
    const deployment = await call("GET", `/v1/job/${id}/deployment`);
    return deployment?.Status === "successful" && deployment.JobVersion === (await jobOf(id)).Version;
  });

/** Waits until the job's task has this entry in its environment. */
export const taskHas = (id, entry) =>
  until(`${id} has ${entry}`, () => {
    const command = ["alloc", "exec", "-i=false", "-t=false", "-job", id, "env"];
    try {
      const printed = execFileSync(`${programs}/steppe`, command, { encoding: "utf8", stdio: "pipe" });
      return printed.split("\n").includes(entry);
    } catch {
      return false; // It is starting.
    }
  });

/** Runs all steps, also after one has failed. */
export async function runSteps(steps) {
  for (const [name, step] of Object.entries(steps)) {
    try {
      await step();
      console.log(`ok   ${name}`);
    } catch (error) {
      console.log(`FAIL ${name}\n${error.stack}`);
      process.exitCode = 1;
    }
  }
  await browser.close();
}
