# All that the spec of an image may say, each with what holds without it. `image`, `kernel` and `boot` are required. The product's own spec is
# steppe.hcl, beside this file: to make another image, copy that one.
#
# A relative path starts at the directory of the spec. Packages are pinned in the lock beside it, which has its name (mine.hcl: mine.lock,
# mine.arm64.lock for arm64): a spec that was copied needs one of its own, `steppe-image lock mine.hcl`.

# `var.bin` below. `steppe-image build -var bin=DIR` says another value; without a default it has to.
variable "bin" {
  default = "../build/release/bin"
}

image {
  name             = "steppe"               # this; the first part of the files' names
  version          = "1.2.3"                # required; a machine takes what is newer than the one it runs
  architecture     = "amd64"                # this; or arm64
  security_version = 1                      # this; a machine refuses a lower one than it has run
  date             = "2026-01-31T00:00:00Z" # 1970; the time of every file in the image
}

kernel {
  package = "linux-image-amd64" # Debian's; this, or:
  backports = false             # this; true: the package is that of Debian's backports, with a lock file of its own
  # directory = "/"             # a root that has boot/vmlinuz-VERSION and lib/modules/VERSION
  # version   = "6.12.1-amd64"  # which of several there
  arguments = ["console=ttyS0", "panic=30"]
  classes   = ["virtio", "storage", "net-common", "usb", "fs", "machine"] # modules by purpose: image/spec/module_classes.cc lists them
  modules   = ["e1000*"]                                                  # and by name
  initrd    = ["loop", "squashfs"]                                        # those that mount the root, in this order
  # The build fails when a module names firmware that is not there. The label is the reason for doing without it.
  without_firmware "our cards run without it" {
    files   = ["rtl_nic/*", "tigon/*"] # below /usr/lib/firmware
    enabled = true                     # this
  }
}

boot {
  init  = "${var.bin}/steppe-init" # required: the program that becomes process 1
  strip = true                     # false; without its symbols
  # package = "systemd-boot-efi"   # stub and loader from the archive; without, those of this host, or:
  stub   = "/usr/lib/systemd/boot/efi/linuxx64.efi.stub"
  loader = "/usr/lib/systemd/boot/efi/systemd-bootx64.efi"
  bios   = true # false; the image also starts under a legacy BIOS, by Debian's GRUB and the build host's iPXE
  raspberry_pi = false # this; of an arm64 image: its lock has what `build -raspberry-pi` needs
  # Loaded before all else. Intel's is too large to take whole: its files are named FAMILY-MODEL-STEPPING.
  microcode "intel-microcode" {
    files   = ["/usr/lib/firmware/intel-ucode/06-3c-*"]
    enabled = true # this
  }
}

# The machine's own files. No shell, no interpreter, nothing set-id: the build ends when it finds one.
root {
  file "/usr/bin/steppe" {
    source = "${var.bin}/steppe" # this, or:
    # content = "text\n"
    mode  = "0755" # 0644
    strip = true   # false
  }
  link "/lib" {
    target = "usr/lib"
  }
  directory "/srv" {
    mode = "0755" # this
  }
  # Some files of a Debian package, where they lie there.
  package "libc6" {
    files   = ["/usr/lib/*-linux-gnu/libc.so.6"]
    enabled = true # this. A block that is off is locked all the same
  }
  # Files of a package, one after the other in one.
  bundle "/etc/ssl/certs/ca-certificates.crt" {
    package = "ca-certificates"
    files   = ["/usr/share/ca-certificates/mozilla/*.crt"]
  }
}

# What tasks of the exec driver have as their root. Without packages there is none.
task_root {
  packages = ["dash", "coreutils"] # with what they depend on
  without  = ["gcc-14-base"]       # but for these
  remove   = ["/usr/share/doc*"]
  links = {
    "/bin" = "usr/bin"
  }
}

# A signed file system beside the image, which names it by digest: made with the image,
extension "e100" {
  version = "1.2.3" # the first digits of its content's digest
  modules = ["e100"]
  # These three as in `root`.
  package "firmware-intel-misc" {
    files = ["/usr/lib/firmware/e100/*"]
  }
  file "/usr/share/e100" {
    content = "made with the image"
  }
  link "/usr/lib/firmware/e100.bin" {
    target = "e100/d101m_ucode.bin"
  }
  # Laid over the task root, for exec and raw_exec tasks. Its keys are those of `task_root`.
  programs {
    packages = ["ethtool"]
    without  = ["debconf"]
    remove   = ["/usr/share/metainfo/*"]
    links    = { "/usr/bin/nic" = "ethtool" }
  }
  # NVIDIA's kernel modules, compiled for kernel.package and signed with the image's key (docs/reference/nvidia.md).
  nvidia_driver {
    packages = ["nvidia-open-kernel-dkms", "nvidia-kernel-open-dkms"] # the first of these that the repository has
  }
  # Files of the same version of the driver. Packages after the first may be missing, but each pattern must match.
  nvidia_files {
    packages = ["libcuda1", "firmware-nvidia-gsp"]
    files    = ["/usr/lib/*.so*", "/usr/lib/firmware/nvidia/*"]
  }
}
# made before,
extension "tools" {
  path = "tools.ext"
}
# or made before and not at hand.
extension "gpu" {
  sha256 = "0000000000000000000000000000000000000000000000000000000000000000"
  size   = 4096 # bytes of the file

  enabled = true # this
}

# Debian's archive is the one of this host's apt.
archive {
  components = ["non-free-firmware"]                   # parts of it beside those that this host has
  security   = "http://mirror.example.org/debian-security" # its security updates; beside it, unless said; "" for none

  nvidia_repository = ""    # a line of apt's sources, for the packages of nvidia_driver and nvidia_files alone
  nvidia_branch     = "550" # the newest by default
}

# The hardening table, which `steppe-image inspect` prints.
hardening {
  level = "standard" # "strict"; SECURITY.md says how they differ
  # A row that this image does without.
  waive "argument ia32_emulation" {
    reason  = "32-bit game servers"
    enabled = true # this
  }
}

# Whose image it is. Its machines take newer images of this key alone; without a key they take none. `steppe-image keygen keys/image` makes the two
# files, and `steppe-image build -sign keys/image` stands for `key` and `certificate`.
sign {
  key          = "../keys/image.key" # without: the image is signed elsewhere, by `steppe-image sign`
  certificate  = "../keys/image.crt" # required here, but for -sign
  also_trusted = ["../keys/drivers.crt"]  # none: by whose keys extensions may be signed, too
  enroll       = "off"                    # this; manual, if-safe, force: Secure Boot, see docs/images.md
  rotation     = "../keys/rotation/first" # none: a step to another key, made by `steppe-image rotate`
}

# The build ends when something is larger.
limits {
  image     = "68MiB" # this
  task_root = "8MiB"  # this
}

# Of the root, by zstd.
compression {
  level = 19     # this; 1 to 22
  block = "1MiB" # this; a power of two from 4KiB
}
