import { accessibilityFindings, sleep } from "./browser.js";

const SIZES = { phone: { width: 390, height: 800 }, desktop: { width: 1366, height: 760 } };

/**
 * Writes five screenshots to build/screenshots. Returns what is wrong with the page in any of those forms.
 * `unscrolled` selects what must not scroll sideways.
 */
export async function photograph(page, name, unscrolled = "html") {
  const findings = [];
  await page.locator(".loading").first().waitFor({ state: "hidden" });
  for (const [size, viewport] of Object.entries(SIZES)) {
    await page.setViewportSize(viewport);
    await sleep(200);
    for (const colorScheme of ["dark", "light"]) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: `/src/build/screenshots/${name}-${size}-${colorScheme}.png`, fullPage: true });
      // Each theme and each size once.
      if ((size === "phone") === (colorScheme === "dark")) findings.push(...(await accessibilityFindings(page)));
    }
    if (
      await page
        .locator(`${unscrolled}, aside nav`)
        .evaluateAll((all) => all.some((one) => one.scrollWidth > one.clientWidth))
    )
      findings.push(`${name} is too wide for a ${size}`);
  }

  await page.evaluate(() => (document.documentElement.style.fontSize = "200%"));
  await page.screenshot({ path: `/src/build/screenshots/${name}-large-text.png`, fullPage: true });
  await page.evaluate(() => (document.documentElement.style.fontSize = ""));
  return findings;
}
