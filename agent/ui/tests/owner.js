// What the tests of backups, volumes, notifications and HTTPS share.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { accessibilityFindings, agent, openPage, person, programs, rootToken } from "./browser.js";

const FLAG = /(^|[\s("`])-[a-z][a-z-]{2,}.*/m;
const PHONE = { width: 390, height: 800 };

export const steppe = (...words) => execFileSync(`${programs}/steppe`, words, { encoding: "utf8" });

/** Runs the scenes in their order. */
export async function play(scenes) {
  for (const [name, scene] of Object.entries(scenes)) {
    await scene();
    console.log(`ok      ${name}`);
  }
}

/** With $STEPPE_SCREENSHOTS, saves the page as it is now: on a desktop and a phone in both themes, and with large text. */
async function photograph(page, name) {
  const desktop = page.viewportSize();
  const shoot = (look) => page.screenshot({ path: `/src/build/screenshots/${name}-${look}.png` });
  const setFont = (size) => page.evaluate((to) => (document.documentElement.style.fontSize = to), size);
  for (const [size, viewport] of Object.entries({ phone: PHONE, desktop })) {
    await page.setViewportSize(viewport);
    for (const colorScheme of ["dark", "light"]) {
      await page.emulateMedia({ colorScheme });
      await shoot(`${size}-${colorScheme}`);
    }
  }

  await setFont("200%");
  await shoot("large-text");
  await setFont("");
}

/** A signed-in administrator at `path`. */
export async function owner(browser, path) {
  const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
  page.setDefaultTimeout(120_000);
  const open = (to) => page.goto(`${agent}/ui/${to}`);
  await open(path);
  if (rootToken) {
    await page.locator("input[type=password]").fill(rootToken);
    await page.keyboard.press("Enter");
    await page.getByRole("button", { name: "Sign in" }).waitFor({ state: "detached" });
  }

  const acts = person(page);
  const dialog = page.getByRole("dialog").first();
  return {
    ...acts,
    page,
    dialog,
    open,
    row: (...texts) => texts.reduce((rows, hasText) => rows.filter({ hasText }), page.getByRole("row")),
    fill: (label, value) => dialog.getByLabel(new RegExp(`^\\s*${label}`)).fill(value),
    submit: (name) => acts.button(name, dialog).click(),
    closed: () => dialog.waitFor({ state: "detached" }),
    /** The page names no flag, and is accessible. */
    async inspect(name) {
      assert.doesNotMatch(await page.locator("body").innerText(), FLAG);
      assert.deepEqual(await accessibilityFindings(page), []);
      if (process.env.STEPPE_SCREENSHOTS) await photograph(page, name);
    },
    async onPhone(check) {
      const desktop = page.viewportSize();
      await page.setViewportSize(PHONE);
      await check();
      await page.setViewportSize(desktop);
    },
  };
}
