// mistakes.js TABLE [screenshots]: each job's page gives the cause. A line of TABLE has a job, a tab and a pattern.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { agent, call, launch, openPage, person } from "./browser.js";
import { photograph } from "./screenshots.js";

const [table, screenshots] = process.argv.slice(2);
const browser = await launch();
const { page, errors } = await openPage(browser);

// Without loading the UI anew.
const visit = (path) =>
  page.evaluate((url) => {
    history.pushState(null, "", url);
    dispatchEvent(new PopStateEvent("popstate"));
  }, `${agent}/ui/${path}`);

await page.goto(`${agent}/ui/jobs`);
for (const line of (await readFile(table, "utf8")).trim().split("\n")) {
  const [job, cause] = line.split("\t");
  await visit(`jobs/${job}@default`);
  await page.getByRole("heading", { name: job, exact: true }).waitFor();
  await page
    .locator(".condition strong")
    .filter({ hasText: new RegExp(cause) })
    .first()
    .waitFor();
  console.log(`ok      ${job}: its page`);
}

const [node] = await call("GET", "/v1/nodes");
const PAGES = {
  "container-job": ["jobs/deadline@default", /sha256:\w{12}/],
  "container-images": [`clients/${node.ID}/images`, /by \d+ tasks/],
  "many-problems": ["", "more like these"],
  "all-problems": ["health", "cannot reach the database"],
};
for (const [name, [path, text]] of Object.entries(PAGES)) {
  await visit(path);
  await person(page).see(text);
  if (screenshots) errors.push(...(await photograph(page, name, "html, .scroll")));
}

assert.deepEqual(errors, []);
await browser.close();
