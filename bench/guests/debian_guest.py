"""Debian 13 with systemd, Docker and Nomad. Its kernel is started by the firmware, without a boot loader's menu."""

import shutil
import subprocess
import tempfile
from pathlib import Path

from guest import BIN, ECHO, OUT, REGISTRY, Costs, Guest, as_root

FILES = {
    "etc/hostname": "debian\n",
    "etc/hosts": "127.0.0.1 localhost debian\n",
    "etc/resolv.conf": "nameserver 10.0.2.3\n",
    "etc/machine-id": "0123456789abcdef0123456789abcdef\n",
    "etc/fstab": "/dev/nvme0n1 / ext4 errors=remount-ro 0 1\n",
    "etc/systemd/network/10-card.network": "[Match]\nName=en*\n[Network]\nDHCP=ipv4\nIPv6AcceptRA=no\n"
                                           "LinkLocalAddressing=no\n",
    "etc/docker/daemon.json": f'{{"insecure-registries": ["{REGISTRY}"]}}\n',
    "etc/systemd/system/nomad.service": """[Unit]
Wants=network-online.target
After=network-online.target docker.service
[Service]
ExecStart=/usr/local/bin/nomad agent -config /etc/nomad.hcl
KillMode=process
KillSignal=SIGINT
Restart=on-failure
StandardOutput=journal
[Install]
WantedBy=multi-user.target
""",
    # Nomad asks no cloud for its metadata, and does not look for Consul or Vault.
    "etc/nomad.hcl": """disable_update_check = true
data_dir = "/var/lib/nomad"
advertise {
  http = "10.0.2.15"
  rpc  = "10.0.2.15"
  serf = "10.0.2.15"
}
server {
  enabled          = true
  bootstrap_expect = 1
}
consul {
  server_auto_join = false
  client_auto_join = false
  auto_advertise   = false
}
client {
  enabled           = true
  network_interface = "{{ GetAllInterfaces | include \\"name\\" \\"^en\\" | attr \\"name\\" }}"
  cpu_total_compute = 1000
  options           = { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault" }
}
plugin "raw_exec" {
  config { enabled = true }
}
plugin "docker" {
  config {
    gc { image = false }
  }
}
""",
}


class DebianGuest(Guest):
    def __init__(self, packages: Path, registry_port: int) -> None:
        super().__init__("debian", registry_port)
        self.boot = ["-kernel", str(packages / "vmlinuz"), "-initrd", str(packages / "initrd.img"),
                     "-append", "root=/dev/nvme0n1 ro console=tty0 console=ttyS0,115200 quiet"]

        with tempfile.TemporaryDirectory() as work:
            root = Path(work, "root")
            subprocess.run(["cp", "-a", packages, root], check=True)
            shutil.copy(OUT / "nomad", root / "usr/local/bin")
            self.installed_bytes = int(subprocess.check_output(["du", "-sb", root]).split()[0])

            shutil.copy(BIN / "bench-task", root / "usr/local/bin")
            for name, text in FILES.items():
                (root / name).parent.mkdir(exist_ok=True)
                (root / name).write_text(text)
            subprocess.run(["chroot", root, "systemctl", "enable", "nomad", "systemd-networkd"], check=True,
                           capture_output=True)
            shutil.rmtree(root / "etc/systemd/system/timers.target.wants")
            self.disk.unlink(missing_ok=True)
            subprocess.run(["mke2fs", "-q", "-t", "ext4", "-E", "lazy_itable_init=0", "-d", root, self.disk, "4G"],
                           check=True, stdout=subprocess.DEVNULL)

    def count_process(self) -> Costs:
        return self.count(as_root("systemd-run", "--wait", "/usr/local/bin/bench-task", "count", "/var/lib", *ECHO))

    def end(self, verb: str) -> None:
        """Reboots or powers off, once the task that asks for it has ended."""
        self.start(as_root("systemd-run", "--on-active=3", "--timer-property=AccuracySec=1ms", "systemctl", verb))
