#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/bytes.h"
#include "init/base/result.h"

// What an image is to be, as its spec file says (HCL). Paths of the build host are absolute here; a relative one in the
// file starts at the file's directory.
namespace steppe::spec {

using TextList = std::vector<std::string>;

enum class Architecture : uint8_t { kAmd64, kArm64 };
std::string_view architecture_name(Architecture architecture);  // "amd64", "arm64": Debian's names

struct Image {
  std::string name = "steppe";
  std::string version;  // "1.2.3-rc1": a-z, digits, '.', '-', '~', '^'; begins with a digit; at most 64
  Architecture architecture = Architecture::kAmd64;
  int64_t security_version = 1;  // a node refuses an image with a lower one than it has run
  int64_t date_s = 0;            // of every file in the image: unix time, 0 .. 2^32 - 1
};

// "steppe-1.2.3-amd64": what all files made for it begin with, so that several images may lie in one directory.
std::string file_stem(const Image& image);

struct Kernel {
  std::string package;    // Debian's: the kernel itself or the package that depends on the newest
  std::string directory;  // instead: a root with boot/vmlinuz-VERSION and lib/modules/VERSION
  std::string version;    // with `directory` when it holds several
  TextList arguments;
  TextList classes;  // names of module_classes.h
  TextList modules;  // patterns of names beside the classes
  TextList initrd;   // modules that mount the root: /modules of the initrd, in this order after what each needs
  TextList waived_firmware;  // patterns of files that modules name, and that the image and its extensions may lack
};

struct PackageFiles {  // some files of a package, at their places
  std::string package;
  TextList files;
};

// GRUB for a legacy BIOS, its tool, and the library of that.
inline constexpr std::string_view kBiosPackages[] = {"grub-pc-bin", "grub-common", "libdevmapper1.02.1"};

// A Raspberry Pi's firmware, and U-Boot.
inline constexpr std::string_view kPiFirmwarePackage = "raspi-firmware", kPiLoaderPackage = "u-boot-rpi";

struct Boot {
  std::string init;  // program that becomes /init
  bool strip = false;
  std::string package;       // Debian's, which the two below are taken from; none: from the build host
  std::string stub, loader;  // systemd's, for the image's architecture unless said
  bool bios = false;         // disks and discs also start under a legacy BIOS
  bool raspberry_pi = false;  // a card for one can be made
  std::vector<PackageFiles> microcode;
};

struct File {
  std::string path;  // in the image's root
  std::string source;
  std::optional<std::string> content;  // instead of `source`
  uint32_t mode = 0644;
  bool strip = false;  // of its symbols
};
struct Link {
  std::string path, target;
};
struct Directory {
  std::string path;
  uint32_t mode = 0755;
};
struct Bundle {  // files of a package, one after the other in the order of their names
  std::string path, package;
  TextList files;
};

struct TaskRoot {
  TextList packages;                         // with what they depend on
  TextList without;                          // packages that stay out although something depends on them
  TextList remove;                           // patterns of paths
  std::map<std::string, std::string> links;  // path -> target
};

// The sources of NVIDIA's kernel modules, which are compiled for the image's kernel.
struct NvidiaDriver {
  TextList packages;  // the names that their package has in various repositories
};
// Libraries, firmware and programs of the same version of NVIDIA's driver.
struct NvidiaFiles {
  TextList packages;  // the first must exist; others that this version lacks are left out
  TextList files;     // patterns, each of which some package has
};
// The lists of packages in blocks of these two kinds.
struct NvidiaPackages {
  std::vector<TextList> sources, files;
};

// A signed read-only file system that the image names and does not hold (init/upgrade/extension/record.h): made elsewhere (`file`, or
// `digest` and `size` of one that is not at hand), or made with the image of what follows.
struct Extension {
  std::string name;
  std::string file;          // made elsewhere
  std::string digest;        // 64 hexadecimal digits: SHA-256 of the file
  uint64_t size = 0;         // of the file, bytes
  std::string version;       // by default, the first digits of its content's digest
  TextList modules;          // patterns of names, with what they need
  std::vector<PackageFiles> packages;
  std::vector<File> files;
  std::vector<Link> links;
  std::optional<NvidiaDriver> nvidia_driver;
  std::optional<NvidiaFiles> nvidia_files;
  TaskRoot programs;  // a layer over the task root
  bool made_here() const { return file.empty() && digest.empty(); }
};

struct Signing {
  // PEM files. Without a certificate the image stays unsigned. With one and no key it is to be signed elsewhere: it carries the
  // certificate, by which a node knows the next image, and `steppe-image sign` then gives the bytes that building with the key gives.
  std::string key, certificate;
  TextList also_trusted;         // certificates, PEM files, by whose keys extensions may be signed beside this one
  // What a disk image does to firmware that has no keys yet (Secure Boot's setup mode), in the words of loader.conf(5): nothing, offer them
  // in the boot loader's menu, give them to a virtual machine's, give them to any.
  enum class Enroll : uint8_t { kOff, kManual, kIfSafe, kForce };
  Enroll enroll = Enroll::kOff;
  std::string rotation;          // a directory that `steppe-image rotate` made: what this image's nodes do to their firmware and boot loader
};

struct Limits {
  Bytes image = Bytes::mib(68), task_root = Bytes::mib(8);
};

struct Compression {
  int64_t level = 19;  // of zstd, 1 to 22
  Bytes block = Bytes::mib(1);
};

struct Archive {  // Debian's, where packages come from: as the build host's apt has it, and
  TextList components;                  // beside those of the build host: "non-free-firmware"
  std::optional<std::string> security;  // where its security updates are; empty for none; unsaid: beside it
  bool backports = false;               // the kernel comes from Debian's backports
  std::string nvidia_repository = {};   // a line of sources.list(5), for the packages of NVIDIA's driver alone; empty: Debian's
  std::string nvidia_branch = {};       // "580"; empty: the newest
};

// kStrict: every row of the hardening table. kStandard: without those that slow every task or stop monitors.
enum class HardeningLevel : uint8_t { kStrict, kStandard };

struct Waiver {  // of one row of the hardening table, for this image
  std::string row, reason;  // "sysctl kernel.kexec_load_disabled"
};

struct Spec {
  std::string file;  // where it was read
  Image image;
  Archive archive;
  Kernel kernel;
  Boot boot;
  std::vector<File> files;
  std::vector<Link> links;
  std::vector<Directory> directories;
  std::vector<PackageFiles> packages;
  std::vector<Bundle> bundles;
  TaskRoot task_root;
  std::vector<Extension> extensions;
  // Packages of blocks with `enabled = false`. They are locked all the same, so that one lock serves all variants of a spec.
  struct Disabled {
    std::vector<PackageFiles> root, extensions, microcode;
    NvidiaPackages nvidia;
    std::map<std::string, TaskRoot> programs;  // by extension
  } disabled;
  HardeningLevel hardening_level = HardeningLevel::kStrict;
  std::vector<Waiver> waivers;
  Signing signing;
  Limits limits;
  Compression compression;
};

// Values for `variable` blocks, from the command line.
using Variables = std::map<std::string, std::string, std::less<>>;

// Who says by whose key an image is signed: the spec's `sign` block, or somebody else (-sign KEYS), or it does not matter.
enum class Keys : uint8_t { kOfSpec, kElsewhere };

// Strict: an unknown block or key, a wrong type or value is an error with file, line, column, excerpt and what was
// expected; all of them are reported at once. `file` names the text and anchors its relative paths.
Result<Spec> parse_spec(std::string text, const std::string& file, const Variables& variables, Keys keys = Keys::kOfSpec);

}  // namespace steppe::spec
