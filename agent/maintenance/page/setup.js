// The set-up page of a machine in maintenance mode. setup.h describes its API. What the machine reports stays text.
const $ = (id) => document.getElementById(id);
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const size = (bytes) => (bytes < 1e9 ? `${Math.ceil(bytes / 1e6)} MB` : `${(bytes / 1e9).toFixed(1)} GB`);

// These are the extensions of image/steppe.hcl.
const PURPOSES = new Map([
  ["amdgpu", "Driver and firmware for AMD graphics cards."],
  ["binfmt", "Lets emulators run programs for other processors."],
  ["bluetooth", "Drivers for Bluetooth adapters on USB."],
  ["modem", "Drivers for LTE modems on USB, for a job that runs ModemManager."],
  ["ceph", "Network disks by Ceph, NBD and NVMe over TCP."],
  ["filesystems", "Reads and writes exFAT and NTFS."],
  ["guest-agent", "Lets Proxmox or QEMU see addresses, shut down and freeze for backups."],
  ["intel-gpu", "Driver and firmware for Intel graphics, as for video transcoding."],
  ["java", "OpenJDK, for jobs with the java driver."],
  ["kvm", "Hardware virtualisation for tasks that bring their own hypervisor."],
  ["nvidia", "NVIDIA's driver, in the flavour that the GPUs need."],
  ["pi-power", "Lets a Raspberry Pi report a weak power supply."],
  ["qemu", "QEMU and KVM, for jobs that are virtual machines."],
  ["raid", "Software RAID on further disks."],
  ["restic", "Makes and restores backups."],
  ["shares", "Volumes on NFS, SMB and iSCSI."],
  ["tools", "Bash, curl, git, jq, Python and more, for scripts."],
  ["video", "Drivers for USB cameras."],
  ["wifi", "Drivers and firmware for Wi-Fi."],
  ["zram", "Compressed block devices in memory."],
]);

// These are libblkid's words for what is on a partition.
const KINDS = new Map([
  ["", "unknown content"],
  ["crypto_LUKS", "encrypted"],
  ["linux_raid_member", "part of a RAID"],
  ["LVM2_member", "LVM"],
  ["ntfs", "NTFS"],
  ["vfat", "FAT"],
  ["zfs_member", "part of a ZFS pool"],
]);

let hardware;

async function ask(method, path, body) {
  const response = await fetch(`/v1/setup${path}`, {
    method,
    headers: { Authorization: `Bearer ${$("code").value.replace(/[^a-z0-9]/gi, "")}` },
    body: body instanceof Blob ? body : JSON.stringify(body),
  }).catch(() => {
    throw new Error("The machine does not answer. Check its cable, then reload this page.");
  });
  if (response.status === 401) throw new Error("That is not the code on the machine's screen.");
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

function showStep(id) {
  for (const step of document.querySelectorAll(".step")) step.hidden = step.id !== id;
}

function showProblem(text) {
  $("problem").textContent = text.charAt(0).toUpperCase() + text.slice(1);
  $("problem").hidden = !text;
  if (text) $("problem").scrollIntoView();
}

const handler = (work) => (event) => {
  event.preventDefault();
  showProblem("");
  work().catch((error) => showProblem(error.message));
};

function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
}

function choice(input, title, hint) {
  const text = element("span", {}, title, " ", element("small", {}, hint));
  return element("label", { className: "choice" }, element("input", input), text);
}

function describeContent({ Label, Kind, Size }) {
  const kind = KINDS.get(Kind) ?? Kind;
  return Label ? `${Label} (${kind}, ${size(Size)})` : `${kind} (${size(Size)})`;
}

function diskChoice(disk, checked) {
  const input = { type: "radio", name: "Disk", required: true, checked };
  const name = [disk.Name, disk.Model, size(disk.Size)].filter(Boolean).join(", ");
  if (disk.Booted) return choice({ ...input, value: "" }, `Run from the boot medium: ${name}`, "Nothing is erased.");

  const parts = disk.Contents.map(describeContent);
  if (hardware.InstalledOn === `/dev/${disk.Name}`) parts.unshift("an installed Steppe machine with its volumes");
  const effect = disk.Blank ? "Empty." : `Erases: ${parts.join(", ") || "its partition table"}.`;
  return choice({ ...input, value: disk.Name, disabled: !!disk.Unusable }, name, disk.Unusable || effect);
}

function extensionChoice({ Name, Suggested, Available, Size }) {
  // Backups need restic on every server, and on every node with data.
  const checked = Available && (Suggested || Name === "restic");
  const input = { type: "checkbox", name: "extension", value: Name, checked };
  const hint = Available ? "Suggested for this hardware." : "This hardware could use it, but it is not in this image.";
  const purpose = PURPOSES.get(Name) ?? "Added by whoever built this image.";
  const title = Size ? `${Name} (${size(Size)})` : Name;
  return choice({ ...input, disabled: !Available }, title, Suggested ? `${purpose} ${hint}` : purpose);
}

// What was typed on the console is the network that works here.
function fillNetwork({ Bond = [], ...fields }) {
  const choices = $("choices").elements;
  for (const [name, value] of Object.entries(fields)) {
    const field = choices[name];
    if (field.options && ![...field.options].some((one) => one.value === value)) field.add(new Option(value, value));
    field.value = value;
    $("network").open = true;
  }

  const member = ({ Name, MAC }) => {
    const checked = Bond.includes(MAC) || Bond.includes(Name);
    return choice({ type: "checkbox", name: "Bond", value: MAC, checked }, Name, MAC);
  };
  $("bond-cards").replaceChildren(...hardware.Cards.map(member));
  $("bonding").hidden = hardware.Cards.length < 2 && !Bond.length;
}

function fillChoices(typed) {
  // A disk that holds something is never chosen for the owner.
  const targets = hardware.Disks.filter((disk) => !disk.Booted && !disk.Unusable);
  const obvious = (disk) => (targets.length ? targets.length === 1 && disk.Blank : disk.Booted);

  $("name").value = hardware.Name;
  $("disks").replaceChildren(...hardware.Disks.map((disk) => diskChoice(disk, obvious(disk))));
  $("cards").replaceChildren(...hardware.Cards.map((card) => new Option(`${card.Name} (${card.MAC})`, card.MAC)));
  $("extensions").replaceChildren(...hardware.Extensions.map(extensionChoice));
  $("extension-list").hidden = !hardware.Extensions.length;
  $("wifi").hidden = !hardware.Extensions.some((one) => one.Name === "wifi" && one.Available);
  fillNetwork(typed);
  reflectChoices();
}

// A whole command will do, and so will a token that an e-mail has wrapped or quoted.
function joinTokenIn(pasted) {
  return pasted.slice(Math.max(pasted.indexOf("steppe1-"), 0)).replace(/[^\w-]/g, "");
}

function entered() {
  const form = new FormData($("choices"));
  const disk = hardware.Disks.find((one) => one.Name === form.get("Disk"));
  return {
    ...Object.fromEntries(form),
    Extensions: form.getAll("extension"),
    Bond: form.get("BondMode") ? form.getAll("Bond") : [],
    JoinToken: $("join").checked ? joinTokenIn($("join-token").value) : "",
    Erase: !!disk && !disk.Blank,
    Encrypt: $("encrypt").value === "Yes",
    SnapshotKey: $("restore").checked ? $("snapshot-key").value : "",
    NoRescue: !$("rescue").checked,
    NetworkConfirmed: $("network-confirmed").checked,
  };
}

function reflectChoices() {
  const { Disk, Erase, Extensions } = entered();
  $("install").textContent = Erase ? `Erase ${Disk} and install` : "Install";
  $("install").classList.toggle("erases", Erase);
  $("join-token").required = $("join").checked;
  $("backup").hidden = !$("restore").checked;
  $("bond-cards").hidden = !$("bond-mode").value;
  for (const id of ["snapshot", "snapshot-key"]) $(id).required = $("restore").checked;
  $("extension-names").textContent = Extensions.join(", ") || "None.";

  $("encrypt").disabled = !hardware.CanEncrypt || !Disk;
  if ($("encrypt").disabled) $("encrypt").value = "";
  $("encrypt-hint").textContent = $("encrypt").disabled
    ? "Needs a TPM 2.0 and a disk to install on."
    : "The TPM unlocks it at each start. With another mainboard, only its recovery key does.";
}

function showSecret(id, value) {
  $(id).textContent = value;
  $(id).parentElement.hidden = !value;
}

async function follow(result) {
  while (result.State === "installing") {
    showStep("installing");
    await pause(500);
    result = await ask("GET", "");

    // A screen reader announces each assignment.
    const progress = result.State === "installing" && result.Message ? `Step: ${result.Message}.` : "";
    if ($("progress").textContent !== progress) $("progress").textContent = progress;
  }

  if (result.State === "installed") {
    $("summary").textContent = result.Message;
    showSecret("token", result.Token);
    showSecret("recovery", result.RecoveryKey);
    return showStep("installed");
  }

  if (!hardware) {
    hardware = await ask("GET", "/hardware");
    fillChoices(await ask("GET", "/network"));
    $("found-disk").textContent = hardware.InstalledOn;
    if (hardware.InstalledOn && result.State === "waiting") return showStep("found");
  }

  if (result.Question) {
    $("question").hidden = false;
    $("network").open = true;
  }
  showStep("choices");
  showProblem(result.Message);
}

// The first address in a join token (init/machine/join_token.h).
function serverOf(token) {
  const encoded = token.slice("steppe1-server-".length).replaceAll("-", "+").replaceAll("_", "/");
  return atob(encoded).slice(52, -4).split(",")[0];
}

// This works only in a browser that accepts the cluster's certificate without asking. The others have the link.
async function goOnWhenReady(address) {
  const answers = (path, headers) =>
    fetch(path, { headers, signal: AbortSignal.timeout(5000) }).then(
      (response) => response.ok,
      () => false,
    );
  const signedIn = () => answers("/v1/acl/token/self", { "X-Nomad-Token": $("token").textContent });

  do await pause(2000);
  while ((await answers("/setup.css")) || !(await signedIn()));
  location.assign(address);
}

// The machine may go down before its answer is out.
async function reboot() {
  await ask("PUT", "/reboot").catch((error) =>
    ask("GET", "").then(
      () => Promise.reject(error),
      () => {},
    ),
  );
}

async function startInstalled() {
  await reboot();
  $("found-actions").hidden = true;
  $("found-restarting").hidden = false;
}

async function restart() {
  await reboot();
  $("restart").hidden = true;

  const token = $("token").textContent;
  if (!token) {
    if (hardware) $("cluster-ui").href = `https://${serverOf(entered().JoinToken)}/ui/clients`;
    $("joining").hidden = false;
    return;
  }

  const onward = new URL("/ui/", location.href);
  const fixed = $("address").value.split("/")[0];
  if (fixed) onward.hostname = fixed.includes(":") ? `[${fixed}]` : fixed;

  // The web UI finds its token here (agent/ui/src/site.ts). Under another address, the owner pastes it.
  localStorage.setItem("steppe /ui/ token", token);
  $("onward").href = onward;
  $("restarting").hidden = false;
  await goOnWhenReady(onward);
}

async function install() {
  const request = entered();
  if ($("join").checked && !request.JoinToken) throw new Error("Paste the join token.");
  if (request.BondMode && !request.Bond.length) throw new Error("Choose the bond's network cards.");

  if (request.SnapshotKey) {
    showStep("installing");
    await ask("PUT", "/snapshot", $("snapshot").files[0]).finally(() => showStep("choices"));
  }
  await follow(await ask("PUT", "", request));
}

// An answer holds only for the settings that were questioned.
function forgetAnswer() {
  $("network-confirmed").checked = false;
  $("question").hidden = true;
}

// A complete code is sent by itself, and often by Enter too. A second reading would reset what was entered meanwhile.
let unlocking = Promise.resolve();
function unlock() {
  const attempt = async () => $("unlock").hidden || follow(await ask("GET", ""));
  unlocking = unlocking.then(attempt, attempt);
  return unlocking;
}

$("unlock").onsubmit = handler(unlock);
$("code").oninput = () => /^\w{5}-?\w{5}$/.test($("code").value.trim()) && $("unlock").requestSubmit();
$("join-token").oninput = () => ($("join").checked = true);
$("choices").oninput = reflectChoices;
$("choices").onsubmit = handler(install);
$("network").oninput = forgetAnswer;
$("start-installed").onclick = handler(startInstalled);
$("set-up-again").onclick = () => showStep("choices");
$("restart").onclick = handler(restart);
