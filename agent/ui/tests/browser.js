// What the browser tests share. STEPPE_ADDR names an agent, and NOMAD_TOKEN is its management token.
import assert from "node:assert/strict";
import axe from "axe-core";
import { chromium } from "playwright-core";

export const programs = process.env.STEPPE_BIN || "/src/build/release/bin";
export const agent = process.env.STEPPE_ADDR;
export const rootToken = process.env.NOMAD_TOKEN ?? "";
export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

export async function call(method, path, body, address = agent) {
  const response = await fetch(address + path, {
    method,
    headers: { "X-Nomad-Token": rootToken },
    body: body && JSON.stringify(body),
  });
  const text = await response.text();
  assert(response.ok, `${method} ${path}: ${response.status} ${text}`);
  return text && JSON.parse(text);
}

export async function until(what, holds, seconds = 60) {
  for (const end = Date.now() + seconds * 1000; Date.now() < end; await sleep(200)) {
    const value = await holds();
    if (value) return value;
  }
  assert.fail(`never: ${what}`);
}

export async function runJob(source) {
  const Job = await call("PUT", "/v1/jobs/parse", { JobHCL: source });
  await call("PUT", "/v1/jobs", { Job, Submission: { Source: source, Format: "hcl2" } });
}

export const launch = () =>
  chromium.launch({
    executablePath: "/src/tests/integration/programs/steady_chromium.py",
    args: ["--disable-gpu", "--no-proxy-server"],
  });

/** A page, and the list of everything that it logs as an error. */
export async function openPage(browser, options = {}) {
  const context = await browser.newContext({
    viewport: { width: 1366, height: 860 },
    locale: "en-US",
    reducedMotion: "reduce",
    ...options,
  });
  const page = await context.newPage();
  page.setDefaultTimeout(30_000);
  const errors = [];
  page.on(
    "console",
    (message) => message.type() === "error" && errors.push(`${message.text()} ${message.location().url}`),
  );
  page.on("pageerror", (error) => errors.push(error.stack));
  return { page, errors };
}

/** axe-core's serious and critical findings, a line each. */
export async function accessibilityFindings(page) {
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  const { violations } = await page.evaluate(() => window.axe.run({ resultTypes: ["violations"], preload: false }));
  return violations
    .filter(({ impact }) => impact === "serious" || impact === "critical")
    .map(({ id, nodes }) => `${page.url()}: ${id}: ${nodes[0].html.slice(0, 160)} ${nodes[0].failureSummary}`);
}

/** Adds the page's text to a failed wait, since the cluster behind it is gone when somebody reads the log. */
async function explained(page, wait) {
  try {
    await wait;
  } catch (cause) {
    const shown = await page.locator("body").innerText({ timeout: 10_000 }).catch(String);
    throw new Error(`${cause.message}\n${page.url()} shows:\n${shown}`, { cause });
  }
}

/** Shorthands for what a person does on `page`. */
export function person(page) {
  const button = (name, within = page) => within.getByRole("button", { name, exact: true }).first();
  return {
    button,
    press: (name) => button(name).click(),
    follow: (name) => page.getByRole("link", { name, exact: true }).first().click(),
    see: (text) => explained(page, page.getByText(text).filter({ visible: true }).first().waitFor()),
    status: (text, timeout) =>
      page.locator("header.page .status").getByText(text, { exact: true }).waitFor({ timeout }),
    /** Presses a button, fills in the dialog that it opens, and confirms. */
    async confirm(name, fields = {}) {
      await button(name).click();
      const dialog = page.getByRole("dialog");
      for (const [label, value] of Object.entries(fields)) {
        const field = dialog.getByLabel(new RegExp(`^\\s*${label}`));
        await (value === true ? field.check() : field.fill(value));
      }
      await button(name, dialog).click();
      await dialog.waitFor({ state: "detached" });
    },
  };
}
