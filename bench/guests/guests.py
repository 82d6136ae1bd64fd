"""The measurements of bench/guests/run, inside the build root.

    guests.py compare DEBIAN-ROOT
    guests.py rows
"""

import io
import os
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from debian_guest import DebianGuest
from guest import BIN, OUT, WORKLOADS, Answer, Costs, as_root, free_port
from steppe_guest import SteppeGuest, earlier_image, shipped_image
from storage import Storage, add

# Tasks and boots are measured with enough memory that neither guest has to drop its programs from the cache.
ROOMY_MIB, SMALL_MIB = 1024, 512

# Each is one boot: the image's arguments with these words added, or with a leading "-" left out.
ROWS = ["init_on_free=1", "pti=on", "iommu.strict=1", "init_on_alloc=0", "iommu.passthrough=1",
        "randomize_kstack_offset=0", "-slab_nomerge -page_alloc.shuffle=1 kfence.sample_interval=0"]
# Settings below /proc/sys, with the kernel's default. They are changed one after another, in one boot.
SETTINGS = {"net/ipv4/conf/*/rp_filter": 0, "net/core/bpf_jit_harden": 0, "vm/mmap_rnd_bits": 28}


@dataclass
class Figures:
    process: Costs
    container: Costs
    boot: Answer  # the first after a reboot
    outage_s: float
    small: tuple[Answer, Answer]  # the first after power on with little memory, and a later one


@contextmanager
def registry() -> Iterator[tuple[int, str]]:
    """Serves bench-task as an image. Yields the port, and the digest of its layer."""
    with tempfile.TemporaryDirectory() as work:
        archive = io.BytesIO()
        with tarfile.open(fileobj=archive, mode="w") as tar:
            add(tar, "bench-task", (BIN / "bench-task").read_bytes(), mode=0o755)
        storage = Storage(Path(work))
        layer = storage.layer(archive.getvalue())
        storage.image("bench/task:1", [layer], {"Entrypoint": ["/bench-task"]})

        port, settings = free_port(), Path(work, "registry.yml")
        settings.write_text(f"version: 0.1\nstorage: {{filesystem: {{rootdirectory: {work}}}}}\n"
                            f'http: {{addr: "127.0.0.1:{port}"}}\n')
        with subprocess.Popen(["docker-registry", "serve", settings], stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL) as server:
            try:
                yield port, layer.descriptor["digest"]
            finally:
                server.terminate()


def measure_debian(guest: DebianGuest) -> Figures:
    with guest.powered(ROOMY_MIB, *guest.boot):
        guest.await_agent()
        guest.start_answering()
        process, container = guest.count_process(), guest.count_container()
        last, boot = guest.across_reboot(lambda: guest.end("reboot"))
        guest.await_agent()
        guest.end("poweroff")
        guest.await_power_off()
    with guest.powered(SMALL_MIB, *guest.boot):
        return Figures(process, container, boot, boot.powered - last.powered, guest.settled())


def measure_steppe(guest: SteppeGuest, image: Path) -> Figures:
    with guest.powered(ROOMY_MIB):
        guest.await_agent()
        guest.start_answering()
        guest.command("image", "publish", f"{image}.efi")
        last, first = guest.across_reboot(lambda: guest.command("rollout", "start", "-detach", "-soak=1s", "0.1.1"))
        guest.await_agent()
        guest.until("the rollout is complete", lambda: guest.api("rollout/latest")["Rollout"]["Status"] == "complete")

        process, container = guest.count_task("exec"), guest.count_container()
        _, boot = guest.across_reboot(lambda: guest.command("machine", "reboot"))
        guest.await_agent()
        guest.command("machine", "poweroff")
        guest.await_power_off()
    with guest.powered(SMALL_MIB):
        return Figures(process, container, boot, first.powered - last.powered, guest.settled())


def goal(name: str, ours: str, peer: str, ratio: float, limit: str = "", floor: str = "") -> bool:
    """One line of the report. `limit` is what the ratio, as it is printed, has to be, such as "<= 1.02"."""
    met = True
    if limit:
        sign, bound = limit.split()
        met = round(ratio, 2) <= float(bound) if sign == "<=" else round(ratio, 2) >= float(bound)
    subprocess.run(["bash", "-c", '. /src/bench/report/goal.sh; goal guests "$@"', "goal", name, ours, peer, floor,
                    f"{ratio:.2f}", limit, str(met).lower()], check=True)
    return met


def report_tasks(ours: Figures, theirs: Figures) -> bool:
    results = []
    for kind, mine, peer, others, limit in (("exec", ours.process, "process", theirs.process, "<= 1.02"),
                                            ("container", ours.container, "Docker", theirs.container, "<= 1.00")):
        for name in WORKLOADS:
            results.append(goal(f"{kind}: {name}, instructions", f"{mine[name]:.0f}", f"{peer} {others[name]:.0f}",
                                mine[name] / others[name], limit))
    return all(results)


def report_machines(ours: Figures, theirs: Figures) -> bool:
    # How long the emulated disk takes depends on the host's load.
    mine, other = (one.boot.uptime - one.boot.disk_wait for one in (ours, theirs))
    met = goal("kernel's start to a container's answer", f"{mine:.2f} s", f"Debian {other:.2f} s", other / mine, ">= 4")
    mine, other = mine - ours.boot.idle, other - theirs.boot.idle
    goal("of it, the processor is busy", f"{mine:.2f} s", f"Debian {other:.2f} s", other / mine)

    mine, other = ours.small[1].available_mib, theirs.small[1].available_mib
    goal(f"memory left for jobs on {SMALL_MIB} MiB", f"{mine:.0f} MiB", f"Debian {other:.0f} MiB", mine / other)

    reboot = ours.small[0].powered
    goal("outage in a rollout, to Debian's reboot", f"{ours.outage_s:.1f} s", f"Debian {theirs.outage_s:.1f} s",
         theirs.outage_s / ours.outage_s)
    return goal("outage in a rollout, to a boot and 10 s", f"{ours.outage_s:.1f} s", "", ours.outage_s / (reboot + 10),
                "<= 1.00", f"boot {reboot:.1f} s") and met


def report_sizes(image: Path, debian: DebianGuest, packages: Path) -> None:
    """An update of ours is counted whole, although a machine usually downloads a delta."""
    size = Path(f"{image}.efi").stat().st_size
    files = list(Path(f"{packages}.debs").glob("*.deb"))
    nomad = len(subprocess.check_output(["gzip", "-c", OUT / "nomad"]))
    kernel = sum(file.stat().st_size for file in files if file.name.startswith("linux-image"))
    for name, mine, other in (("on the disk, with both of our slots", 2 * size, debian.installed_bytes),
                              ("update of everything", size, nomad + sum(file.stat().st_size for file in files)),
                              ("update of the kernel", size, kernel)):
        goal(name, f"{mine / 1e6:.0f} MB", f"Debian {other / 1e6:.0f} MB", other / mine)


def compare(packages: Path) -> bool:
    image = shipped_image()
    with registry() as (port, layer):
        steppe = SteppeGuest(earlier_image(), port, layer)
        ours = measure_steppe(steppe, image)
        debian = DebianGuest(packages, port)
        theirs = measure_debian(debian)
    steppe.disk.unlink()
    debian.disk.unlink()

    results = [report_tasks(ours, theirs), report_machines(ours, theirs)]
    report_sizes(image, debian, packages)
    return all(results)


def rows() -> None:
    image = shipped_image()
    described = subprocess.check_output([BIN / "steppe-image", "inspect", f"{image}.efi"], text=True)
    arguments = next(line for line in described.splitlines() if line.startswith("arguments ")).split()[1:]

    def show(title: str, costs: Costs, base: Costs) -> None:
        print(*(f"{costs[name] / base[name] - 1:+14.1%}" for name in WORKLOADS), f" {title}")

    with registry() as (port, layer):
        guest = SteppeGuest(image, port, layer)

        def booted_with(row: str) -> list[str]:
            words = [word for word in arguments + row.split() if f"-{word}" not in row.split() and word[0] != "-"]
            return ["-snapshot", "-kernel", f"{image}.vmlinuz", "-initrd", f"{image}.initrd",
                    "-append", " ".join(words)]

        with guest.powered(ROOMY_MIB, *booted_with("")):
            guest.await_agent()
            base = guest.count_task("exec")
            print(*(f"{name:>14}" for name in WORKLOADS))
            print(*(f"{base[name]:14.0f}" for name in WORKLOADS), " instructions in an exec task")
            show("raw_exec: no filter, no namespaces", guest.count_task("raw_exec"), base)

            before = base
            for path, value in SETTINGS.items():
                guest.run(as_root("/bin/sh", "-c", f"for file in /proc/sys/{path}; do echo {value} >$file; done"))
                after = guest.count_task("exec")
                show(f"{path}={value}", after, before)
                before = after
        for row in ROWS:
            with guest.powered(ROOMY_MIB, *booted_with(row)):
                guest.await_agent()
                show(row, guest.count_task("exec"), base)
    guest.disk.unlink()


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["compare", root]:
            sys.exit(0 if compare(Path(root)) or os.environ.get("STEPPE_BENCH_GOALS") else 1)
        case ["rows"]:
            rows()
        case _:
            sys.exit(__doc__)
