// devices.js STEP: acts on the devices of the system job "app", of which there is one.
import assert from "node:assert/strict";
import { call, launch, until } from "./browser.js";
import { signedIn } from "./signed_in.js";

const browser = await launch();
const { page, dialog, open, press, submit, confirm, see, lacks, follow, inspect } = await signedIn(browser);
const devices = () => call("GET", "/v1/job/app/devices");
const runs = (version) =>
  until(`it runs version ${version}`, async () => {
    const [{ Version, State }] = (await devices()).Devices;
    return Version === version && State === "current";
  });

const steps = {
  /** Version 1 was stopped, and would work now. */
  async retry() {
    await see("Version 1 was stopped");
    await press("Try again");
    await see("This releases it again");
    await inspect("devices-retry");
    await submit("Try again");
    await dialog.waitFor({ state: "detached" });
    await runs(1);
    const { Rules, Stopped } = await devices();
    assert.deepEqual([Rules, Stopped], [[], []]);
  },
  /** Version 2 was stopped, and the device runs version 3. */
  async hold() {
    await see("1 on version 3");
    assert.deepEqual(
      (await devices()).Stopped.map((one) => one.Version),
      [2],
    );
    await lacks(/Version 2 was stopped/);

    await press("Hold");
    await see("on version 3?");
    const Job = await call("GET", "/v1/job/app");
    Job.TaskGroups[0].Tasks[0].Env.NEXT = "yes";
    await call("PUT", "/v1/jobs", { Job });
    await runs(4);
    await submit("Hold");
    await dialog.waitFor({ state: "detached" });
    await runs(3);
    await confirm("Remove");

    await follow("Values");
    assert.equal(await page.getByLabel("Path").inputValue(), "nomad/nodes/s1/app");
  },
};
await open("jobs/app");
await steps[process.argv[2]]();
await browser.close();
