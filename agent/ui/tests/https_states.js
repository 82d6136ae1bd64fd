// https_states.js SCENE: the HTTPS page calls no name served that does not answer, and two editors lose no change.
import assert from "node:assert/strict";
import { call, launch } from "./browser.js";
import { owner, play } from "./owner.js";

const browser = await launch();
const { page, fill, inspect, open, press, row, see, submit } = await owner(browser, "https");
const state = (name, text) => row(`${name}.example.org`).locator(".status", { hasText: text }).waitFor();

const SCENES = {
  silent: {
    async "a port that speaks no HTTP, or says nothing, is unreachable"() {
      await state("good", "served");
      for (const name of ["ssh", "mute"]) await state(name, "unreachable");
      await inspect("https");
      await open("health");
      for (const name of ["ssh", "mute"]) await see(`route ${name}.example.org is not served`);
    },
  },
  unnamed: {
    async "a name whose record is gone is a warning"() {
      page.setDefaultTimeout(300_000);
      await state("good", "warning");
      await see("its name no longer resolves");
    },
    async "two editors lose no change"() {
      const other = await owner(browser, "https");
      await press("Change");
      await other.confirm("Change", { "E-mail address": "first@example.org" });
      await fill("E-mail address", "second@example.org");
      await submit("Change");
      await see("has changed since it was read");
      await inspect("https-change");
      assert.equal((await call("GET", "/v1/job/ingress?namespace=steppe")).Meta.email, "first@example.org");
    },
  },
};
await play(SCENES[process.argv[2]]);
await browser.close();
