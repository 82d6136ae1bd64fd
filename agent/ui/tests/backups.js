// backups.js TARGET INSTANCE: sets up backups on their page, and restores the instance's backup over its data.
// The cluster has one node, so its job's page says why there is no standby copy.
import assert from "node:assert/strict";
import { accessibilityFindings, agent, call, launch, openPage, person, rootToken, until } from "./browser.js";

const [target, instance] = process.argv.slice(2);
const browser = await launch();
const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
const { button, confirm, follow, press, see } = person(page);
const repository = async () =>
  (await call("GET", "/v1/operator/backup")).Repositories.find((row) => row.Instance === instance);

await page.goto(`${agent}/ui/backups`);
await page.locator("input[type=password]").fill(rootToken);
await press("Sign in");

await press("Set up");
await page.getByLabel(/^Target/).fill("s3://");
await see("S3 endpoint");
await press("Cancel");

await confirm("Set up", { Target: target });
await see(/^steppe-backup-[0-9a-f]{64}$/);
await see(/^6h$/);
await until("the instance has a backup", async () => (await repository())?.Latest, 120);

await follow(instance);
await press("Restore");
const dialog = page.getByRole("dialog");
await dialog.getByLabel("Node").selectOption({ index: 1 });
await see("takes the place of the data");
const [request] = await Promise.all([
  page.waitForRequest((one) => one.postData()?.includes("Confirmed")),
  button("Restore", dialog).click(),
]);
assert.equal(request.postDataJSON().NodeID, (await call("GET", "/v1/nodes"))[0].ID);
await until("it is restored", async () => (await repository()).Restore?.Status === "complete", 120);

await confirm("Change", { "Keep monthly": "36" });
await see("8 last, 7 daily, 4 weekly, 36 monthly");
await see(/^6h$/);

await confirm("Pause");
await see("this cluster only reads the target");
assert.deepEqual(await accessibilityFindings(page), []);

await page.goto(`${agent}/ui/jobs/${instance.split(".")[0]}@default`);
await press("Copy now");
await page
  .getByRole("row")
  .filter({ hasText: instance })
  .filter({ hasText: /No copy.*node/ })
  .waitFor();
await browser.close();
