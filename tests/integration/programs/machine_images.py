#!/usr/bin/env python3
"""Builds the container images of machine_host.sh, and prints the registry storage that has them."""

import tarfile

import images
from debian import download, locked
from storage import add


def vpn() -> None:
    def fill(tar: tarfile.TarFile) -> None:
        for name in ("iptables", "iptables-restore", "iptables-save"):
            add(tar, f"usr/sbin/{name}", linkname="xtables-nft-multi")

    wanted = [*images.BASE, "bash", "busybox", "iproute2", "iptables", "openvpn", "procps", "wireguard-tools"]
    packages = sorted(set(download(wanted)) - set(download(images.BASE)))
    layers = [images.base(), images.make_layer(fill, packages)]
    images.STORAGE.image("library/vpn:1", layers, {"Env": [images.PATH]})


def exporter() -> None:
    name = "prometheus-node-exporter"
    packages = [file for file in download([name]) if file.name.startswith(f"{name}_")]
    layers = [images.base(), images.make_layer(images.accounts, packages)]
    images.STORAGE.image("prom/node-exporter:1", layers, {"Entrypoint": [name], "Env": [images.PATH], "User": "nobody"})


WANTED = {"library/busybox:1": images.busybox, "library/vpn:1": vpn, "prom/node-exporter:1": exporter}

with locked("images"):
    for tag, build in WANTED.items():
        if not images.STORAGE.tag_path(tag).exists():
            build()
print(images.ROOT)
