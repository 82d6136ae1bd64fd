// volumes.js TARGET: the Volumes page. The job "album" has the dynamic volume "photos" on c1, "notes" has a named one,
// and both have backups in the directory TARGET.
import assert from "node:assert/strict";
import { readFileSync, renameSync } from "node:fs";
import { call, launch, until } from "./browser.js";
import { owner, play, steppe } from "./owner.js";

const [target] = process.argv.slice(2);
const browser = await launch();
const { page, dialog, button, closed, fill, inspect, onPhone, open, press, row, see, submit } = await owner(
  browser,
  "storage",
);
const volumes = async (name) => (await call("GET", "/v1/volumes?type=host")).filter((one) => one.Name === name);
const inAlbum = (script) => steppe("alloc", "exec", "-i=false", "-t=false", "-job", "album", "sh", "-c", script);
const allocs = async (status) =>
  (await call("GET", "/v1/job/album/allocations")).filter((one) => one.ClientStatus === status);
let archive;

async function exported(from) {
  await button("Export", from).click();
  const [download] = await Promise.all([page.waitForEvent("download"), submit("Export")]);
  await closed();
  return {
    name: download.suggestedFilename(),
    buffer: readFileSync(await download.path()),
    mimeType: "application/x-tar",
  };
}

await play({
  async "a container's named volume is exported"() {
    assert.match((await exported(row("notes", "container"))).buffer.toString(), /rows\0.*start\n/s);
  },
  async "a stopped job still uses its volume, also on a phone"() {
    steppe("job", "stop", "album");
    await until("it has stopped", async () => (await allocs("running")).length === 0);
    await onPhone(async () => {
      await row("photos").getByText("not running").waitFor();
      const name = await row("photos")
        .locator(".name")
        .evaluate((one) => one.getClientRects().length);
      assert.equal(name, 1, "the name is on one line");
    });
    await row("photos").getByRole("link", { name: "album" }).waitFor();
    await inspect("volumes");
    archive = await exported(row("photos"));
  },
  async "no twin is made unasked"() {
    await press("Create");
    await fill("Name(?!space)", "photos");
    await submit("Create");
    await see("The volume photos exists already");
    await fill("Name(?!space)", "imported");
    await submit("Create");
    await closed();
    assert.equal((await volumes("photos")).length, 1);
  },
  async "an archive is imported, has its size at once, and replaces no files unasked"() {
    await row("imported")
      .getByText(/\d (Ki)?B$/)
      .waitFor();
    const send = async () => {
      await button("Import", row("imported")).click();
      await dialog.getByLabel("Archive").setInputFiles(archive);
      await submit("Import");
    };
    await send();
    await closed();
    await row("imported").getByText("3 MiB").waitFor({ timeout: 25_000 });

    await send();
    await see("the volume is not empty");
    await inspect("volumes-import");
    await dialog.getByLabel("Replace its files").check();
    await submit("Import");
    await closed();
  },
  async "the old copy of a moved volume is exported as that"() {
    await button("Move", row("imported")).click();
    await submit("Move");
    await row("imported", "moved").first().waitFor();
    const old = row("imported").filter({ has: page.locator(".status", { hasText: "moved" }) });
    await old.waitFor();
    assert.match((await exported(old)).name, /^imported-old-copy-on-\w+\.tar$/);
  },
  async "a deletion names the job, whose page then says so"() {
    await button("Delete", row("photos")).click();
    await see("has the current data of job album. It has a backup.");
    await inspect("volumes-delete");
    await fill("Name of the volume", "photos");
    await submit("Delete");
    await closed();
    await open("jobs/album@default");
    await see("deleted: host volume photos");
  },
  async "its start offers the backup, which makes the volume again"() {
    steppe("job", "start", "-detach", "album");
    await see("its volume photos was deleted");
    await press("Restore");
    await see("is restored on node");
    assert.doesNotMatch(await dialog.innerText(), /takes the place/);
    await submit("Restore");
    await until("it runs", async () => (await allocs("running")).length === 1, 180);
    assert.match(inAlbum("wc -c /data/cat"), /^3145728 /);
  },
  async "a target that has gone is named"() {
    renameSync(target, `${target}.away`);
    await open("backups?job=notes&namespace=default");
    await see("the target cannot be read");
    await call("PUT", "/v1/job/notes/backups?prune=true");
    await row("notes.g[0]", "failing").getByText("failed", { exact: true }).waitFor();
    await inspect("backups-missing-target");
    renameSync(`${target}.away`, target);
  },
});
await browser.close();
