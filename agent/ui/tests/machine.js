// machine.js upload IMAGE [EXTENSION...]: publishes these files from the page Rollouts.
// machine.js operate NAME: configures that machine, asks for a wipe and cancels it, and powers the machine off.
// SHOTS names a folder for a screenshot.
import assert from "node:assert/strict";
import { accessibilityFindings, agent, launch, openPage, person, rootToken } from "./browser.js";

const [verb, ...words] = process.argv.slice(2);
const browser = await launch();
const { page } = await openPage(browser, { ignoreHTTPSErrors: true });
page.setDefaultTimeout(120_000);
const { button, confirm, follow, press, see } = person(page);

async function inspect() {
  if (process.env.SHOTS) await page.screenshot({ path: `${process.env.SHOTS}/${verb}.png` });
  assert.deepEqual(await accessibilityFindings(page), []);
}

async function upload(image, ...extensions) {
  await page.getByText("Upload an image").click();
  const noImage = { name: "notes.efi", mimeType: "text/plain", buffer: Buffer.from("notes") };
  await page.getByLabel("Image file").setInputFiles(noImage);
  await press("Upload");
  await see("or no image");

  await page.getByLabel("Image file").setInputFiles(image);
  await page.getByLabel("Extension files").setInputFiles(extensions);
  await press("Upload");
  await see(/^Image \S+ is published\.$/);
  await inspect();
}

/** Confirms the dialog, expects it to stay open with this error, and cancels it. */
async function refused(name, error) {
  const dialog = page.getByRole("dialog");
  await button(name, dialog).click();
  await dialog.getByText(error).waitFor();
  await button("Cancel", dialog).click();
}

async function operate(name) {
  const append = async (text) => {
    await page.getByLabel("Machine configuration").press("Control+End");
    await page.keyboard.insertText(text);
  };
  await follow(name);
  await press("Configure");
  await append('\ntime { servers = ["10.96.0.254"]');
  await press("Apply");
  await refused("Apply", /config:\d+/);
  await append(" }\n");
  await confirm("Apply");
  await see("it counts from now on");
  await press("Configure");
  await see('"10.96.0.254"');

  await press("Wipe");
  await see(`These host volumes are lost: ${name}`);
  await page.getByLabel("Name of the machine").fill("another");
  await refused("Wipe", `Type ${name}`);
  await confirm("Wipe", { "Name of the machine": name });
  await see("a wipe makes");
  await inspect();
  await press("Cancel wipe");
  await button("Wipe").waitFor();

  await confirm("Power off");
}

await page.goto(`${agent}/ui/rollouts`);
await page.locator("input[type=password]").fill(rootToken);
await page.keyboard.press("Enter");
await { upload, operate }[verb](...words);
await browser.close();
