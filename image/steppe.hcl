# The product's image. `steppe-image lock image/steppe.hcl` pins the packages in steppe.lock, beside this file;
# `steppe-image build image/steppe.hcl -o build/image` makes the image from them. For arm64 both take `-var arch=arm64`, the lock is
# steppe.arm64.backports.lock, and `tools/sdk/arm64 build` makes the programs: `-var bin=../build/arm64/bin`.

variable "arch" {
  default = "amd64"
}
variable "version" {
  default = "0.4.0" # a machine takes what is newer than the one it runs
}
variable "bin" {
  default = "../build/release/bin" # where the programs were built
}
variable "compression" {
  default = "best" # or "fast", for trials: the image is built much sooner, and is larger
}

variable "drivers" {
  default = "full" # or "minimal": for virtual machines and mini PCs, without the drivers of servers and old PCs, firmware and microcode
}
variable "kernel" {
  # "backports" is Debian's newer kernel, for new hardware such as the Raspberry Pi 5. Each kernel has a lock of its own.
  default = var.arch == "arm64" ? "backports" : "stable"
}
variable "intel_microcode" {
  default = "none" # "all", which adds 22 MiB, or a pattern for FAMILY-MODEL-STEPPING, such as "06-be-*" for the N100
}
variable "encryption" {
  default = "auto" # "on" or "off": whether the image can encrypt and unlock disks; "auto" is "on" unless the drivers are "minimal"
}
variable "hardening" {
  default = "standard" # or "strict", which slows tasks and stops eBPF monitors: see SECURITY.md
}
variable "gpu" {
  default = "none" # "amd", "intel" or "all": the drivers of GPUs, as extensions
}
variable "shares" {
  default = "false" # "true": the kernel modules of NFS, SMB and iSCSI, as an extension
}
variable "wifi" {
  default = "none" # the maker of the card: "intel", "realtek", "atheros", "mediatek", "broadcom", or "all"
}
variable "nvidia" {
  # NVIDIA's driver, as extensions: "debian", or a line of apt's sources for a repository with a newer one, which has a lock of its own.
  default = "none"
}
variable "nvidia_branch" {
  default = "" # such as "580"; the newest by default
}

# More extensions, each with "true".
variable "tools" {
  default = "false" # bash, GNU coreutils, curl, git, jq, Python and more, for exec and raw_exec tasks and git artifacts
}
variable "java" {
  default = "false" # OpenJDK, for the java driver
}
variable "qemu" {
  default = "false" # QEMU and KVM, for the qemu driver
}
variable "kvm" {
  default = "false" # /dev/kvm alone, for containers that bring their own QEMU
}
variable "raid" {
  default = "false" # software RAID
}
variable "zram" {
  default = "false" # compressed block devices in memory
}
variable "binfmt" {
  default = "false" # binfmt_misc
}
variable "ceph" {
  default = "false" # Ceph's rbd and file system, nbd and NVMe over TCP
}
variable "filesystems" {
  default = "false" # exFAT and NTFS
}
variable "bluetooth" {
  default = "false" # Bluetooth adapters on USB
}
variable "modem" {
  default = "false" # the drivers of LTE modems, for a job that runs ModemManager
}
variable "video" {
  default = "false" # USB cameras and capture sticks
}
variable "can" {
  default = "false" # the CAN bus: its protocols, and controllers on SPI and USB
}
variable "one_wire" {
  default = "false" # 1-Wire, for thermometers such as the DS18B20
}
variable "sound" {
  default = "false" # sound cards on USB, and for arm64 a Raspberry Pi's jack and I2S
}
variable "display" {
  default = "false" # for arm64: HDMI and the GPU of Raspberry Pi, Rockchip, Allwinner and Amlogic boards
}
variable "pi_power" {
  default = "false" # the driver by which a Raspberry Pi's firmware reports undervoltage
}
variable "restic" {
  default = "false" # restic, with which the agent makes and restores backups
}
variable "guest_agent" {
  default = "false" # QEMU's guest agent
}

image {
  name             = "steppe"
  version          = var.version
  architecture     = var.arch
  security_version = 1
  date             = "2026-11-21T00:00:00Z"
}

kernel {
  package = "linux-image-${var.arch}"
  backports = { stable = false, backports = true }[var.kernel]
  classes = var.arch == "arm64" ? [
    "virtio", "storage", "net-common", "usb", "fs", "watchdog-arm", "container", "machine-arm", "crypto-arm", "boards",
    "xfs", "btrfs", "more-boards", var.kernel == "backports" ? "pi5" : "boards",
  ] : {
    minimal = ["virtio", "storage", "net-common", "usb", "fs", "watchdog", "container", "machine", "crypto"]
    full = [
      "virtio", "storage", "net-common", "usb", "fs", "watchdog", "container", "machine", "crypto", "storage-server", "storage-old", "net-more",
      "net-server", "xfs", "btrfs", "health-server",
    ]
  }[var.drivers]
  modules = []
  initrd  = ["loop", "squashfs"]
  # panic: a machine that cannot go on starts again, so that a trial of a new image ends.
  # hid: the generic driver also takes keyboards that have a driver of their own, which the image lacks.
  # cryptomgr: the self-tests of the kernel's ciphers, which only FIPS mode needs, delay every boot.
  # reserve_mem, ramoops: where the firmware keeps no trace of a panic, this memory does.
  arguments = [
    "console=tty0", var.arch == "arm64" ? "console=ttyAMA0,115200" : "console=ttyS0,115200",
    "hid.ignore_special_drivers=1", "cryptomgr.notests", "quiet", "panic=30",
    "reserve_mem=128K:2M:oops", "ramoops.mem_name=oops", "ramoops.record_size=32768", "ramoops.ecc=1",
  ]
  without_firmware "Chelsio's cards run the firmware in their flash, which these files would update" {
    files = ["cxgb4/*"]
  }
  without_firmware "it only corrects faults of some chips, and the image is to be small" {
    enabled = var.drivers == "minimal"
    files   = ["rtl_nic/*", "tigon/*"]
  }
}

boot {
  init    = "${var.bin}/steppe-init"
  strip   = true
  package = var.arch == "amd64" ? "" : "systemd-boot-efi" # for amd64 the build root's
  bios    = var.arch == "amd64"

  raspberry_pi = var.arch == "arm64"
  microcode "amd64-microcode" {
    enabled = var.arch == "amd64" && var.drivers == "full"
    files   = ["/usr/lib/firmware/amd-ucode/*.bin"]
  }
  microcode "intel-microcode" {
    enabled = var.arch == "amd64" && var.intel_microcode != "none"
    files   = ["/usr/lib/firmware/intel-ucode/${var.intel_microcode == "all" ? "*" : var.intel_microcode}"]
  }
}

archive {
  components        = ["non-free-firmware", "non-free", "contrib"]
  nvidia_repository = var.nvidia == "none" || var.nvidia == "debian" ? "" : var.nvidia
  nvidia_branch     = var.nvidia_branch
}

root {
  file "/usr/bin/steppe" {
    source = "${var.bin}/steppe"
    mode   = "0755"
    strip  = true
  }
  file "/usr/bin/steppe-executor" {
    source = "${var.bin}/steppe-executor"
    mode   = "0755"
  }
  file "/usr/bin/steppe-node" {
    source = "${var.bin}/steppe-node"
    mode   = "0755"
    strip  = true
  }
  # DHCP, without the scripts that the package has beside it.
  package "dhcpcd-base" {
    files = ["/usr/sbin/dhcpcd"]
  }
  # What formats and checks the machine's own partitions, with its libraries; without configuration, everything is asked for by options.
  package "e2fsprogs" {
    files = ["/usr/sbin/mke2fs", "/usr/sbin/e2fsck"]
  }
  package "libext2fs2t64" {
    files = ["/usr/lib/*-linux-gnu/libext2fs.so.2*", "/usr/lib/*-linux-gnu/libe2p.so.2*"]
  }
  package "libcom-err2" {
    files = ["/usr/lib/*-linux-gnu/libcom_err.so.2*"]
  }
  package "libblkid1" {
    files = ["/usr/lib/*-linux-gnu/libblkid.so.1*"]
  }
  package "libuuid1" {
    files = ["/usr/lib/*-linux-gnu/libuuid.so.1*"]
  }
  # What formats and repairs a large data partition, with its libraries. Only these images have the module.
  package "xfsprogs" {
    enabled = var.arch == "arm64" || var.drivers == "full"
    files   = ["/usr/sbin/mkfs.xfs", "/usr/sbin/xfs_repair"]
  }
  package "libinih1" {
    enabled = var.arch == "arm64" || var.drivers == "full"
    files   = ["/usr/lib/*-linux-gnu/libinih.so.*"]
  }
  package "liburcu8t64" {
    enabled = var.arch == "arm64" || var.drivers == "full"
    files   = ["/usr/lib/*-linux-gnu/liburcu.so.8*", "/usr/lib/*-linux-gnu/liburcu-common.so.8*"]
  }
  # What makes the EFI system partition when a machine is installed onto a disk.
  package "dosfstools" {
    files = ["/usr/sbin/mkfs.fat"]
  }
  # What opens encrypted state and data, with its libraries.
  package "cryptsetup-bin" {
    enabled = { auto = var.drivers == "full", on = true, off = false }[var.encryption]
    files   = ["/usr/sbin/cryptsetup"]
  }
  package "libcryptsetup12" {
    enabled = { auto = var.drivers == "full", on = true, off = false }[var.encryption]
    files   = ["/usr/lib/*-linux-gnu/libcryptsetup.so.12*"]
  }
  package "libdevmapper1.02.1" {
    enabled = { auto = var.drivers == "full", on = true, off = false }[var.encryption]
    files   = ["/usr/lib/*-linux-gnu/libdevmapper.so.1*"]
  }
  package "libpopt0" {
    enabled = { auto = var.drivers == "full", on = true, off = false }[var.encryption]
    files   = ["/usr/lib/*-linux-gnu/libpopt.so.0*"]
  }
  package "libjson-c5" {
    enabled = { auto = var.drivers == "full", on = true, off = false }[var.encryption]
    files   = ["/usr/lib/*-linux-gnu/libjson-c.so.5*"]
  }
  package "libudev1" {
    enabled = { auto = var.drivers == "full", on = true, off = false }[var.encryption]
    files   = ["/usr/lib/*-linux-gnu/libudev.so.1*"]
  }
  package "libcap2" {
    enabled = { auto = var.drivers == "full", on = true, off = false }[var.encryption]
    files   = ["/usr/lib/*-linux-gnu/libcap.so.2*"]
  }
  # Reads mount tables, with the libraries that it and cryptsetup need.
  package "libmount1" {
    files = ["/usr/lib/*-linux-gnu/libmount.so.1*"]
  }
  package "libselinux1" {
    files = ["/usr/lib/*-linux-gnu/libselinux.so.1*"]
  }
  package "libpcre2-8-0" {
    files = ["/usr/lib/*-linux-gnu/libpcre2-8.so.0*"]
  }
  # Once for the agent, steppe-node and dhcpcd.
  package "libssl3t64" {
    files = ["/usr/lib/*-linux-gnu/libcrypto.so.3", "/usr/lib/*-linux-gnu/libssl.so.3"]
  }
  package "libzstd1" {
    files = ["/usr/lib/*-linux-gnu/libzstd.so.1*"]
  }
  package "zlib1g" {
    files = ["/usr/lib/*-linux-gnu/libz.so.1*"]
  }
  package "libc6" {
    files = [
      "/usr/lib/*-linux-gnu/ld-linux-*",
      "/usr/lib/*-linux-gnu/libc.so.6",
      "/usr/lib/*-linux-gnu/libm.so.6",
      # Empty since glibc 2.34, but NVIDIA's library asks for them.
      "/usr/lib/*-linux-gnu/libdl.so.2",
      "/usr/lib/*-linux-gnu/libpthread.so.0",
      "/usr/lib/*-linux-gnu/librt.so.1",
      var.arch == "arm64" ? "/usr/lib/ld-linux-aarch64.so.1" : "/usr/lib64/ld-linux-x86-64.so.2",
    ]
  }
  # Firmware of network cards.
  package "firmware-realtek" {
    enabled = var.drivers == "full"
    files   = ["/usr/lib/firmware/rtl_nic/*"]
  }
  package "firmware-misc-nonfree" {
    enabled = var.drivers == "full"
    files   = ["/usr/lib/firmware/tigon/*"]
  }
  package "firmware-bnx2" {
    enabled = var.arch == "amd64" && var.drivers == "full"
    files   = ["/usr/lib/firmware/bnx2/*"]
  }
  package "firmware-bnx2x" {
    enabled = var.arch == "amd64" && var.drivers == "full"
    files   = ["/usr/lib/firmware/bnx2x/*-7.13.21.0.fw"]
  }
  package "firmware-qlogic" {
    enabled = var.arch == "amd64" && var.drivers == "full"
    files   = ["/usr/lib/firmware/qed/*-8.59.1.0.bin"]
  }
  package "firmware-intel-misc" {
    enabled = var.arch == "amd64" && var.drivers == "full"
    files   = ["/usr/lib/firmware/intel/ice/ddp/*"]
  }
  link "/lib64" {
    target = var.arch == "arm64" ? "usr/lib" : "usr/lib64"
  }
  link "/lib" {
    target = "usr/lib"
  }
  # By this name the kernel asks for a reboot in order, which is for PID 1 to do.
  link "/sbin/reboot" {
    target = "../proc/1/exe"
  }
  # The first is for the kernel, the second for raw_exec tasks.
  link "/sbin/modprobe" {
    target = "../proc/1/exe"
  }
  link "/usr/bin/modprobe" {
    target = "../../proc/1/exe"
  }
  package "tzdata" {
    files = ["/usr/share/zoneinfo/*"]
  }
  link "/etc/hosts" {
    target = "../run/steppe/network/resolv.conf.d/hosts"
  }
  link "/etc/hostname" {
    target = "../run/steppe/network/resolv.conf.d/hostname"
  }
  link "/etc/machine-id" {
    target = "../run/steppe/network/resolv.conf.d/machine-id"
  }
  bundle "/etc/ssl/certs/ca-certificates.crt" {
    package = "ca-certificates"
    files   = ["/usr/share/ca-certificates/mozilla/*.crt"]
  }
  file "/etc/passwd" {
    content = "root:x:0:0:root:/:/nonexistent\nnobody:x:65534:65534:nobody:/:/nonexistent\n"
  }
  link "/etc/resolv.conf" {
    target = "../run/steppe/network/resolv.conf.d/resolv.conf"
  }
  file "/etc/group" {
    content = "root:x:0:\ntty:x:5:\ndisk:x:6:\nlp:x:7:\ndialout:x:20:\ncdrom:x:24:\naudio:x:29:\nvideo:x:44:\nrender:x:992:\nkvm:x:993:\ninput:x:996:\nnogroup:x:65534:\n"
  }
  file "/etc/nsswitch.conf" {
    content = "passwd: files\ngroup: files\nhosts: files dns\n"
  }
}

# What tasks of the exec driver see. Debian's sort and digests would bring two megabytes of libcrypto, its who half of one of libsystemd, its expr
# and factor as much of libgmp: busybox has them, and ps, ip and more that would not fit otherwise.
task_root {
  packages = ["dash", "coreutils", "sed", "grep", "mawk", "tar", "gzip", "findutils", "diffutils", "hostname", "netbase", "busybox", "tzdata"]
  without  = ["gcc-14-base", "libssl3t64", "libsystemd0", "libzstd1", "zlib1g", "openssl-provider-legacy", "debconf", "init-system-helpers", "libgmp10"]
  remove = [
    "/usr/share/doc*", "/usr/share/man*", "/usr/share/locale*", "/usr/share/info*", "/usr/share/lintian*", "/usr/share/bug*",
    "/usr/share/bash-completion*", "/usr/share/menu*", "/usr/share/debianutils*", "/usr/share/keyrings*", "/usr/share/perl*",
    "/usr/lib/*-linux-gnu/gconv*", "/usr/lib/*-linux-gnu/audit*", "/usr/lib/*-linux-gnu/libmvec*",
    "/usr/lib/*-linux-gnu/libnsl*", "/usr/lib/*-linux-gnu/libanl*", "/usr/lib/*-linux-gnu/libthread_db*",
    "/usr/lib/*-linux-gnu/libnss_hesiod*", "/usr/lib/*-linux-gnu/libnss_compat*", "/usr/lib/*-linux-gnu/libBrokenLocale*",
    "/usr/lib/*-linux-gnu/libc_malloc_debug*", "/usr/lib/*-linux-gnu/libmemusage*", "/usr/lib/*-linux-gnu/libpcprofile*",
    "/usr/lib/systemd*", "/usr/lib/udev*", "/usr/sbin/*", "/etc/init.d*", "/etc/rc*",
    "/usr/bin/dir", "/usr/bin/vdir", "/usr/bin/chcon", "/usr/bin/runcon", "/usr/bin/pinky", "/usr/libexec/coreutils*",
    "/usr/bin/sort", "/usr/bin/*sum", "/usr/bin/users", "/usr/bin/who",
  ]
  links = {
    "/etc/resolv.conf" = "../run/resolv.conf.d/resolv.conf" # a directory of the machine's, mounted for tasks
    "/etc/ssl/certs/ca-certificates.crt" = "../../../run/trust/ca-certificates.crt" # the same way: whom the machine trusts
    "/etc/hosts"         = "../run/resolv.conf.d/hosts"
    "/bin"               = "usr/bin"
    "/sbin"              = "usr/bin"
    "/usr/sbin"          = "bin" # what lies there is for a machine, not for a task
    "/lib"               = "usr/lib"
    "/lib64"             = var.arch == "arm64" ? "usr/lib" : "usr/lib64"
    "/usr/bin/awk"       = "mawk"
    "/usr/bin/nawk"      = "mawk"
    "/usr/bin/bc"        = "busybox"
    "/usr/bin/bunzip2"   = "busybox"
    "/usr/bin/bzcat"     = "busybox"
    "/usr/bin/clear"     = "busybox"
    "/usr/bin/expr"      = "busybox"
    "/usr/bin/factor"    = "busybox"
    "/usr/bin/free"      = "busybox"
    "/usr/bin/ip"        = "busybox"
    "/usr/bin/kill"      = "busybox"
    "/usr/bin/killall"   = "busybox"
    "/usr/bin/less"      = "busybox"
    "/usr/bin/md5sum"    = "busybox"
    "/usr/bin/nc"        = "busybox"
    "/usr/bin/netstat"   = "busybox"
    "/usr/bin/nslookup"  = "busybox"
    "/usr/bin/patch"     = "busybox"
    "/usr/bin/pidof"     = "busybox"
    "/usr/bin/ping"      = "busybox"
    "/usr/bin/ps"        = "busybox"
    "/usr/bin/setsid"    = "busybox"
    "/usr/bin/sha1sum"   = "busybox"
    "/usr/bin/sha256sum" = "busybox"
    "/usr/bin/sha512sum" = "busybox"
    "/usr/bin/sort"      = "busybox"
    "/usr/bin/strings"   = "busybox"
    "/usr/bin/time"      = "busybox"
    "/usr/bin/top"       = "busybox"
    "/usr/bin/unxz"      = "busybox"
    "/usr/bin/unzip"     = "busybox"
    "/usr/bin/uptime"    = "busybox"
    "/usr/bin/vi"        = "busybox"
    "/usr/bin/wget"      = "busybox"
    "/usr/bin/who"       = "busybox"
    "/usr/bin/xxd"       = "busybox"
    "/usr/bin/xzcat"     = "busybox"
  }
}

extension "amdgpu" {
  enabled = { none = false, amd = true, intel = false, all = true }[var.gpu]
  modules = ["amdgpu"]
  package "firmware-amd-graphics" {
    files = ["/usr/lib/firmware/amdgpu/*"]
  }
  package "libdrm-common" {
    files = ["/usr/share/libdrm/amdgpu.ids"] # the cards' names
  }
}

extension "intel-gpu" {
  enabled = var.gpu == "intel" || var.gpu == "all"
  modules = var.arch == "amd64" ? ["i915", "xe"] : ["xe"] # Linux builds i915 only for x86.
  package "firmware-intel-graphics" {
    files = ["/usr/lib/firmware/i915/*", "/usr/lib/firmware/xe/*"]
  }
  package "pci.ids" {
    files = ["/usr/share/misc/pci.ids"]
  }
}

extension "shares" {
  enabled = { "false" = false, "true" = true }[var.shares]
  modules = ["nfs", "nfsv3", "nfsv4", "cifs", "iscsi_tcp"]
}

extension "wifi" {
  enabled = var.wifi != "none"
  modules = {
    none     = []
    intel    = ["iwlwifi"]
    realtek  = ["rtw88_*", "rtw89_*", "rtl8xxxu", "rtl8188ee", "rtl8192*", "rtl8723*"]
    atheros  = ["ath9k", "ath9k_htc", "ath10k_pci", "ath11k_pci"]
    mediatek = ["mt7601u", "mt76x0*", "mt76x2*", "mt7921*", "mt7925*", "rt2800usb"]
    broadcom = ["brcmfmac*"]
    all = [
      "iwlwifi", "rtw88_*", "rtw89_*", "rtl8xxxu", "rtl8188ee", "rtl8192*", "rtl8723*",
      "ath9k", "ath9k_htc", "ath10k_pci", "ath11k_pci",
      "mt7601u", "mt76x0*", "mt76x2*", "mt7921*", "mt7925*", "rt2800usb", "brcmfmac*",
    ]
  }[var.wifi]
  package "wpasupplicant" {
    files = ["/usr/sbin/wpa_supplicant"]
  }
  package "libnl-3-200" {
    files = ["/usr/lib/*-linux-gnu/libnl-3.so.*"]
  }
  package "libnl-genl-3-200" {
    files = ["/usr/lib/*-linux-gnu/libnl-genl-3.so.*"]
  }
  package "libnl-route-3-200" {
    files = ["/usr/lib/*-linux-gnu/libnl-route-3.so.*"]
  }
  package "libdbus-1-3" {
    files = ["/usr/lib/*-linux-gnu/libdbus-1.so.*"]
  }
  package "libpcsclite1" {
    files = ["/usr/lib/*-linux-gnu/libpcsclite.so.*"]
  }
  package "libsystemd0" {
    files = ["/usr/lib/*-linux-gnu/libsystemd.so.*"]
  }
  package "libcap2" {
    files = ["/usr/lib/*-linux-gnu/libcap.so.*"]
  }
  package "wireless-regdb" {
    files = ["/usr/lib/firmware/regulatory.db*-debian"]
  }
  link "/usr/lib/firmware/regulatory.db" {
    target = "regulatory.db-debian"
  }
  link "/usr/lib/firmware/regulatory.db.p7s" {
    target = "regulatory.db.p7s-debian"
  }
  package "firmware-iwlwifi" {
    enabled = var.wifi == "intel" || var.wifi == "all"
    files   = ["/usr/lib/firmware/*iwlwifi*"]
  }
  package "firmware-realtek" {
    enabled = var.wifi == "realtek" || var.wifi == "all"
    files   = ["/usr/lib/firmware/rtlwifi/*", "/usr/lib/firmware/rtw88/*", "/usr/lib/firmware/rtw89/*"]
  }
  package "firmware-atheros" {
    enabled = var.wifi == "atheros" || var.wifi == "all"
    files   = ["/usr/lib/firmware/htc_*.fw", "/usr/lib/firmware/ath10k/*", "/usr/lib/firmware/ath11k/*"]
  }
  package "firmware-mediatek" {
    enabled = var.wifi == "mediatek" || var.wifi == "all"
    files   = ["/usr/lib/firmware/*"]
  }
  package "firmware-brcm80211" {
    enabled = var.wifi == "broadcom" || var.wifi == "all"
    files   = ["/usr/lib/firmware/*"]
  }
  package "raspi-firmware" {
    enabled = var.wifi == "broadcom" || var.wifi == "all"
    files   = ["/usr/lib/firmware/brcm/brcmfmac43456-*"] # of the Pi 400
  }
}

extension "tools" {
  enabled = { "false" = false, "true" = true }[var.tools]
  programs {
    packages = [
      "bash", "coreutils", "curl", "wget", "git", "jq", "python3", "openssl", "rsync", "unzip", "xz-utils", "zstd", "bzip2", "procps",
      "iproute2", "iputils-ping", "util-linux", "mount", "ncurses-base",
    ]
    without = ["debconf", "dpkg", "init-system-helpers"]
    links   = { "/usr/bin/python" = "python3", "/usr/bin/which" = "which.debianutils" }
  }
}

extension "java" {
  enabled = { "false" = false, "true" = true }[var.java]
  programs {
    packages = ["openjdk-21-jre-headless"]
    without  = ["debconf", "ca-certificates", "ca-certificates-java", "openssl"]
    links = {
      "/usr/bin/java"               = "../lib/jvm/java-21-openjdk-${var.arch}/bin/java"
      "/etc/ssl/certs/java/cacerts" = "../../../../run/trust/java/cacerts"
    }
  }
}

extension "qemu" {
  enabled = { "false" = false, "true" = true }[var.qemu]
  modules = var.arch == "amd64" ? ["kvm_intel", "kvm_amd", "vhost_net", "vhost_vsock"] : ["vhost_net", "vhost_vsock"]
  programs {
    packages = [var.arch == "amd64" ? "qemu-system-x86" : "qemu-system-arm", "qemu-utils"]
    without  = ["debconf", "adduser", "passwd"]
  }
}

extension "kvm" {
  enabled = { "false" = false, "true" = true }[var.kvm]
  modules = var.arch == "amd64" ? ["kvm_intel", "kvm_amd", "vhost_net", "vhost_vsock"] : ["vhost_net", "vhost_vsock"]
}

extension "raid" {
  enabled = { "false" = false, "true" = true }[var.raid]
  modules = ["md_mod", "raid0", "raid1", "raid10", "raid456"]
  programs {
    packages = ["mdadm"]
    without  = ["debconf", "udev", "systemd", "libsystemd-shared", "mount"]
    links    = { "/usr/bin/mkfs.ext4" = "../../proc/1/root/usr/sbin/mke2fs" } # the host's own
  }
}

# Debian's kernel lacks the sensor rpi_volt. This driver is one of the kernel's staging tree, so it is not in the image.
extension "pi-power" {
  enabled = var.arch == "arm64" && { "false" = false, "true" = true }[var.pi_power]
  modules = ["vchiq"]
}

extension "can" {
  enabled = { "false" = false, "true" = true }[var.can]
  modules = [
    "can_raw", "can_bcm", "can_gw", "can_isotp", "can_j1939", "vcan", "slcan", "mcp251x", "mcp251xfd", "gs_usb", "peak_usb",
    "kvaser_usb",
  ]
}

extension "one-wire" {
  enabled = { "false" = false, "true" = true }[var.one_wire]
  modules = ["w1_gpio", "ds2482", "ds2490", "w1_therm", "w1_ds*"]
}

extension "sound" {
  enabled = { "false" = false, "true" = true }[var.sound]
  modules = var.arch == "amd64" ? ["snd_usb_audio"] : [
    "snd_usb_audio", "snd_bcm2835", "snd_soc_bcm2835_i2s", "snd_soc_simple_card", "snd_soc_pcm5102a", "snd_soc_max98357a",
  ]
}

extension "display" {
  enabled = var.arch == "arm64" && { "false" = false, "true" = true }[var.display]
  modules = [
    "vc4", "v3d", "snd_soc_hdmi_codec", "display_connector", "lima", "panfrost",
    "rockchipdrm", "phy_rockchip_inno_hdmi", "phy_rockchip_samsung_hdptx",
    "sun4i_drm", "sun4i_tcon", "sun8i_drm_hdmi", "sun8i_mixer", "sun8i_tcon_top", "meson_drm", "meson_dw_hdmi",
  ]
  package "firmware-misc-nonfree" {
    files = ["/usr/lib/firmware/rockchip/*"]
  }
}

extension "zram" {
  enabled = { "false" = false, "true" = true }[var.zram]
  modules = ["zram"]
}

extension "binfmt" {
  enabled = { "false" = false, "true" = true }[var.binfmt]
  modules = ["binfmt_misc"]
}

extension "ceph" {
  enabled = { "false" = false, "true" = true }[var.ceph]
  modules = ["rbd", "ceph", "cbc", "nbd", "nvme_tcp"]
}

extension "filesystems" {
  enabled = { "false" = false, "true" = true }[var.filesystems]
  modules = ["exfat", var.kernel == "backports" ? "ntfs" : "ntfs3"]
}

extension "video" {
  enabled = { "false" = false, "true" = true }[var.video]
  modules = ["uvcvideo"]
}

extension "modem" {
  enabled = { "false" = false, "true" = true }[var.modem]
  modules = ["qmi_wwan", "cdc_mbim", "huawei_cdc_ncm", "option", "qcserial", "sierra", "sierra_net", "ppp_async"]
}

extension "bluetooth" {
  enabled = { "false" = false, "true" = true }[var.bluetooth]
  modules = ["btusb", "rfcomm", "bnep", "cmac", "ecb"]
  package "firmware-realtek" {
    files = ["/usr/lib/firmware/rtl_bt/*"]
  }
  package "firmware-iwlwifi" {
    files = ["/usr/lib/firmware/intel/ibt-*"]
  }
  package "firmware-mediatek" {
    files = ["/usr/lib/firmware/mediatek/*BT_RAM_CODE*", "/usr/lib/firmware/mediatek/mt76*pr2h.bin"]
  }
}

extension "restic" {
  enabled = { "false" = false, "true" = true }[var.restic]
  package "restic" {
    files = ["/usr/bin/restic"]
  }
}

extension "guest-agent" {
  enabled = { "false" = false, "true" = true }[var.guest_agent]
  programs {
    packages = ["qemu-guest-agent"]
    without  = ["init-system-helpers"]
  }
  # The guest agent runs this. PID 1 reboots on SIGINT and powers off on SIGPWR.
  file "/tasks/usr/bin/shutdown" {
    content = "#!/bin/sh\ncase \" $* \" in *' -r '*) kill -INT 1 ;; *) kill -PWR 1 ;; esac\n"
    mode    = "0755"
  }
}

# A machine uses this one and one flavour of the modules.
extension "nvidia" {
  enabled = var.nvidia != "none"
  nvidia_files {
    packages = [
      "libcuda1", "libcudadebugger1", "libnvidia-ml1", "libnvidia-cfg1", "libnvidia-allocator1", "libnvidia-ptxjitcompiler1",
      "libnvidia-nvvm4", "libnvidia-gpucomp", "libnvidia-pkcs11-openssl3", "nvidia-opencl-icd", "nvidia-smi", "firmware-nvidia-gsp",
      # Video.
      "libnvcuvid1", "libnvidia-encode1", "libnvidia-opticalflow1",
      # Vulkan, EGL and OptiX.
      "libglx-nvidia0", "libegl-nvidia0", "libgles-nvidia1", "libgles-nvidia2", "libnvidia-glcore", "libnvidia-eglcore",
      "libnvidia-glvkspirv", "nvidia-vulkan-common", "nvidia-vulkan-icd", "libnvoptix1", "libnvidia-rtcore",
      # Only in NVIDIA's repository.
      "nvidia-driver-cuda", "libnvidia-nvvm704",
    ]
    files = [
      "/usr/lib/*/libcuda.so.1", "/usr/lib/*/libnvidia-ml.so.1", "/usr/lib/*.so*", "/usr/lib/firmware/nvidia/*",
      "/usr/*/nvidia-smi", "/usr/*/nvoptix.bin", "/usr/share/vulkan/icd.d/*",
    ]
  }
}

extension "nvidia-open" {
  enabled = var.nvidia != "none"
  nvidia_driver {
    packages = ["nvidia-open-kernel-dkms", "nvidia-kernel-open-dkms"] # Debian's name, and NVIDIA's
  }
}

extension "nvidia-closed" {
  enabled = var.nvidia != "none"
  nvidia_driver {
    packages = ["nvidia-kernel-dkms"]
  }
}

hardening {
  level = var.hardening
  waive "kernel CONFIG_XFS_SUPPORT_V4" {
    enabled = var.arch == "arm64" || var.drivers != "minimal"
    reason  = "Debian builds xfs with its old format; only the disks that the owner names are mounted"
  }
  waive "kernel CONFIG_KSTACK_ERASE" {
    enabled = var.kernel == "backports"
    reason  = "Debian's backports build the kernel without it"
  }
  waive "kernel CONFIG_X86_INTEL_TSX_MODE_OFF" {
    enabled = var.kernel == "backports" && var.arch == "amd64"
    reason  = "the argument tsx=off does the same"
  }
  waive "kernel CONFIG_XFS_ONLINE_SCRUB_STATS" {
    enabled = var.kernel == "backports"
    reason  = "its figures are in debugfs, which is not mounted"
  }
}

compression {
  level = { best = 19, fast = 3 }[var.compression]
  block = { best = "1MiB", fast = "128KiB" }[var.compression]
}

limits {
  image     = var.compression == "fast" ? "128MiB" : var.kernel == "backports" ? (var.arch == "arm64" ? "96MiB" : var.intel_microcode != "none" ? "80MiB" : "60MiB") : var.arch == "arm64" ? "68MiB" : var.intel_microcode != "none" ? "72MiB" : var.drivers == "minimal" ? "42MiB" : "52MiB" # Debian does not compress the kernel of arm64
  task_root = { best = "8MiB", fast = "24MiB" }[var.compression]
}
