// rollout.js VERSION: plans and starts the rollout of a published image in the browser, and follows it to its end.
import assert from "node:assert/strict";
import { agent, call, launch, openPage, person, sleep } from "./browser.js";
import { photograph } from "./screenshots.js";

const version = process.argv[2];
const browser = await launch();
const { page, errors } = await openPage(browser);
page.setDefaultTimeout(180_000);
const { press, follow, see, status, confirm } = person(page);
const findings = [];
const shoot = async (name) => findings.push(...(await photograph(page, name)));

const { OneTimeToken } = await call("POST", "/v1/acl/token/onetime");
await page.goto(`${agent}/ui/rollouts?ott=${OneTimeToken.OneTimeSecretID}`);
await see(`${version} (`);
await press("Roll out");
await page.getByLabel("Soak time").fill("10s");
await press("Plan");
await see("Allocations that move");
await shoot("rollout-plan");
await confirm("Start");
await press("Pause");
await status("paused");
await confirm("Resume");
await status("in progress");
await shoot("rollout");
assert.deepEqual(errors, []);

// From here the page is never loaded again, although the machine that serves it reboots.
const seen = [];
for (let now = ""; !now.startsWith("complete"); await sleep(2000)) {
  const lost = (await page.getByRole("alert").count()) > 0 ? " (connection lost)" : "";
  now = (await page.locator("main .status").allInnerTexts()).join(", ") + lost;
  if (now !== seen.at(-1)) console.log(new Date().toISOString().slice(11, 19), now);
  seen.push(now);
  assert.doesNotMatch(now, /^(failed|aborted|reverted|paused)/);
}
for (const state of ["trial", "connection lost", "done"])
  assert(
    seen.some((line) => line.includes(state)),
    `never seen: ${state}`,
  );
await shoot("rollout-done");

await follow("node-1");
await page.locator("dd").getByText(version, { exact: true }).waitFor();
await shoot("machine");
await follow("Rollouts");
await shoot("rollouts-history");
await browser.close();

// The forwarder of tools/run answers 502 while its machine reboots.
const ofReboot = /WebSocket connection to|net::ERR_|status of 502/;
assert.deepEqual([...findings, ...errors.filter((error) => !ofReboot.test(error))], []);
console.log(`ok      the rollout of ${version} was followed to its end`);
