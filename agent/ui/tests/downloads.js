// The pages of a job and of its allocation, while the job "stuck" has half of its model.
import assert from "node:assert/strict";
import { accessibilityFindings, agent, call, launch, openPage } from "./browser.js";

const browser = await launch();
const { page, errors } = await openPage(browser);
const [alloc] = await call("GET", "/v1/job/stuck/allocations");

for (const [name, path] of [
  ["job", "jobs/stuck"],
  ["allocation", `allocations/${alloc.ID}`],
]) {
  await page.goto(`${agent}/ui/${path}`);
  await page.getByText("2 MiB of 4 MiB (50 %)").waitFor();
  assert.deepEqual(await accessibilityFindings(page), []);
  await page.screenshot({ path: `/src/build/screenshots/download-${name}.png` });
}

assert.deepEqual(errors, []);
await browser.close();
