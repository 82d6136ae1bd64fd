// rights.js JOB FILE: grants the rights of a registered job on its page, and those of a job file on its plan.
import assert from "node:assert/strict";
import { accessibilityFindings, agent, launch, openPage, person, rootToken } from "./browser.js";

const [job, file] = process.argv.slice(2);
const browser = await launch();
const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
const { button, press, see } = person(page);

// The agent leads the browser to HTTPS.
await page.goto(`${agent.replace("https:", "http:")}/ui/jobs/${job}`);
await page.locator("input[type=password]").fill(rootToken);
await press("Sign in");
await see("A policy for task");
assert.deepEqual(await accessibilityFindings(page), []);
await press("Grant");
await see("The rights were granted");

await page.goto(`${agent}/ui/jobs/run`);
await page.locator("input[type=file]").setInputFiles(file);
await see("app/level");
await press("Plan");
await see('path "kv:app/level"');
await press("Grant");
await button("Grant").waitFor({ state: "detached" });
await page.getByText("may not read").waitFor({ state: "detached" });
await press("Run");
await button("Run").waitFor({ state: "detached" });
await browser.close();
