// setup_restore.js installed|restore ADDRESS CODE: the browser's parts of tests/integration/machines/setup_restore.sh.
// It finds backup.snap and key in its directory. SHOTS names a folder for screenshots.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { accessibilityFindings, launch, openPage, person } from "./browser.js";

const [part, address, code] = process.argv.slice(2);
const browser = await launch();
const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
const { press, see } = person(page);

async function passed(name, what) {
  if (process.env.SHOTS) await page.screenshot({ path: `${process.env.SHOTS}/${name}.png`, fullPage: true });
  assert.deepEqual(await accessibilityFindings(page), []);
  console.log(`ok      ${what}`);
}

async function findInstalled() {
  await see("Steppe is installed on /dev/vda");
  await passed("found", "the page says that the machine is installed");

  await press("Set it up again");
  await see("Erases: an installed Steppe machine with its volumes, STEPPE-DATA (encrypted, 511.0 GB)");
  await page.locator("#extension-list summary").click();
  await see("Volumes on NFS, SMB and iSCSI.");
  await passed("described", "it describes disks and extensions");
}

async function restore() {
  await page.getByLabel("Restore a cluster").check();
  await page.getByLabel("Snapshot file").setInputFiles("backup.snap");
  await page.getByLabel("Cluster's recovery key").fill(readFileSync("key", "utf8"));
  await page.getByLabel("Run from the boot medium").check();

  await page.locator("#network summary").click();
  await page.locator("#address").fill("10.69.0.2/24");
  await page.getByLabel(/^Gateway/).fill("10.96.0.254");
  await press("Install");
  await see("The gateway 10.96.0.254 is outside the network of 10.69.0.2/24.");
  await passed("question", "it questions a network that cannot work");

  await page.getByLabel("settings anyway").check();
  await page.locator("#address").fill("10.69.0.3/24");
  await press("Install");
  await see("eth0 now has 10.96.0.2/24, and 10.69.0.3 is in another network.");

  await page.getByLabel("settings anyway").check();
  await press("Install");
  await see("The cluster is restored when the machine restarts.");
  await passed("restored", "it takes the owner's word for those settings, and the snapshot");
}

page.setDefaultTimeout(60_000);
await page.goto(`https://${address}:4646/`);
await page.getByLabel("Code on").fill(code);
await (part === "installed" ? findInstalled() : restore());
await browser.close();
