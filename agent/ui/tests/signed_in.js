// A person in a browser of their own, for the tests of dialogs.
import assert from "node:assert/strict";
import { accessibilityFindings, agent, openPage, person, rootToken } from "./browser.js";
import { photograph } from "./screenshots.js";

export async function signedIn(browser, token = rootToken) {
  const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
  const own = person(page);
  const dialog = page.getByRole("dialog").last();
  const open = (path) => page.goto(`${agent}/ui/${path}`);
  const signIn = async (secret) => {
    await page.getByLabel("Token", { exact: true }).fill(secret);
    await own.press("Sign in");
  };
  await open("settings/tokens");
  await signIn(token);
  await own.see("Your token");

  return {
    ...own,
    page,
    dialog,
    open,
    signIn,
    submit: (name) => own.button(name, dialog).click(),
    row: (text) => page.getByRole("row").filter({ hasText: text }),
    lacks: async (text) => assert.doesNotMatch(await page.locator("body").innerText(), text),
    /** With SHOTS set, it also writes screenshots to build/screenshots, of which one has large text. */
    async inspect(name) {
      if (!process.env.SHOTS) return assert.deepEqual(await accessibilityFindings(page), []);
      assert.deepEqual(await photograph(page, name), []);
      await page.evaluate('document.documentElement.style.fontSize = "200%"');
      await page.screenshot({ path: `/src/build/screenshots/${name}-large.png`, fullPage: true });
      await page.evaluate('document.documentElement.style.fontSize = ""');
    },
  };
}

/** Runs all steps, or those that match STEPS, and reports each. */
export async function runSteps(steps) {
  for (const [name, step] of Object.entries(steps)) {
    if (!new RegExp(process.env.STEPS ?? "").test(name)) continue;
    try {
      await step();
      console.log(`ok      ${name}`);
    } catch (error) {
      console.log(`FAILED  ${name}: ${error.stack}`);
      process.exitCode = 1;
    }
  }
}
