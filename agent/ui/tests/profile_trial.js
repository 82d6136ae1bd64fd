// profile_trial.js FILE MACHINE CAUSE [STATUS...]: applies the first version of a profile, which passes through these
// statuses and fails on that machine.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { launch } from "./browser.js";
import { signedIn } from "./signed_in.js";

const [file, machine, cause, ...statuses] = process.argv.slice(2);
const browser = await launch();
const { page, open, press, confirm, status, see, lacks, row, inspect } = await signedIn(browser);
page.setDefaultTimeout(600_000);

await open("edit-profile");
await page.getByRole("textbox", { name: "Profile file" }).fill(readFileSync(file, "utf8"));
await press("Plan");
await row(machine).waitFor();
await confirm("Apply");
for (const one of [...statuses, "failed"]) await status(one);
await see("No machine has this profile");
assert.match(
  await page.locator(".notice.bad").innerText(),
  new RegExp(`Version 1 has failed.*${machine}.*${cause}`, "s"),
);
await lacks(/gets the profile by itself/);
await inspect("profile-failed");

await confirm("Delete");
await status("deleted");
await browser.close();
