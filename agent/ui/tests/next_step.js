// next_step.js JOB: on a phone, a button takes a condition's next step, and the first screen then shows where JOB runs.
import assert from "node:assert/strict";
import { agent, launch, openPage, person, rootToken } from "./browser.js";

const viewport = { width: 390, height: 800 };
const browser = await launch();
const { page } = await openPage(browser, { ignoreHTTPSErrors: true, viewport });
const { press, see } = person(page);

await page.goto(`${agent}/ui/jobs/${process.argv[2]}`);
await see("sudo steppe context env");
await page.locator("input[type=password]").fill(rootToken);
await press("Sign in");

await press("Make the node eligible");
await page.locator(".condition").waitFor({ state: "detached" });
await see("Deployment completed successfully");

for (const selector of [".addresses a", "table a.id", "aside nav button"]) {
  const { x, y, width, height } = await page.locator(selector).first().boundingBox();
  assert(x + width <= viewport.width && y + height <= viewport.height, `${selector} is at ${x}, ${y}`);
}
await page.screenshot({ path: "/src/build/screenshots/job-first-screen.png" });
await browser.close();
