#include "image/cli/commands.h"

#include <algorithm>
#include <format>

namespace steppe::cli {
namespace {

constexpr Command kCommands[] = {
    {"build",
     "SPEC [-sign KEYS] [-o DIR] [-var NAME=VALUE]… [-disk SIZE [-qcow2 [-compress]]] [-raspberry-pi] [-config FILE] [-join SERVERS -join-key FILE] [-iso] [-netboot] [-only-extensions] [-unpinned] [-store DIR] [-json]",
     "make an image with its extensions and the list of what is in it; a disk image, a disc or a network boot set beside it",
     build_command,
     "-sign KEYS        sign with KEYS.key and KEYS.crt, as keygen makes them, in place of the spec's `sign { key, certificate }`\n"
     "-o DIR            where everything is written; here unless said\n"
     "-var NAME=VALUE   for a `variable` of the spec; may be repeated\n"
     "-disk SIZE        also NAME.raw, a disk or USB stick with the image on it: -disk 1GiB\n"
     "-raspberry-pi     also NAME.pi.raw, an SD card for a Raspberry Pi 3, 4 or Zero 2; of an arm64 image\n"
     "-config FILE      a machine's configuration: checked, and put on the disk or card as steppe.hcl, never into the image\n"
     "-join SERVERS     adds a join block to that steppe.hcl: addresses parted by commas, or provider=mdns\n"
     "-join-key FILE    the cluster's key for that block; a new one is written to FILE where there is none\n"
     "-qcow2            the disk for clouds and QEMU, too; -compress deflates it\n"
     "-iso              also a disc\n"
     "-netboot          also kernel, initrd, iPXE script and boot loader\n"
     "-only-extensions  no image, its extensions alone\n"
     "-unpinned         newer packages where the archive has the locked ones no more, also for an image that is signed\n"
     "-store DIR        where packages are kept; steppe-image below $XDG_CACHE_HOME or ~/.cache unless said\n"
     "-json             what came of it, as JSON\n"},
    {"lock", "SPEC [-var NAME=VALUE]… [-store DIR]", "pin the newest packages that the spec asks for in the lock beside it", lock_command,
     "-var NAME=VALUE  for a `variable` of the spec; may be repeated\n"
     "-store DIR       where packages are kept; steppe-image below $XDG_CACHE_HOME or ~/.cache unless said\n"},
    {"update", "SPEC [-sign KEYS] [-o DIR] [-var NAME=VALUE]… [-security-data FILE|URL [-release NAME]] [-dry-run] [-store DIR] [-json]",
     "pin the newest packages, say which changed and why, and make a signed image of them that machines take for newer", update_command,
     "-sign KEYS               sign with KEYS.key and KEYS.crt in place of the spec's `sign { key, certificate }`\n"
     "-o DIR                   where the image is written; here unless said\n"
     "-var NAME=VALUE          for a `variable` of the spec; may be repeated\n"
     "-security-data FILE|URL  Debian's, as at https://security-tracker.debian.org/tracker/data/json; changelogs say why without it\n"
     "-release NAME            which release of that data is meant: the build host's unless said\n"
     "-dry-run                 only say what would change: no lock and no image is written\n"
     "-store DIR               where packages are kept; steppe-image below $XDG_CACHE_HOME or ~/.cache unless said\n"
     "-json                    all changes with all reasons, and what was built, as JSON\n"},
    {"inspect", "IMAGE|EXTENSION [-json | -hardening]", "sections, manifest, hardening table and files of an image; record and files of an extension", inspect_command,
     "-json       the same as JSON\n"
     "-hardening  the hardening table alone, as `steppe-node hardening -record` has it on a machine\n"},
    {"verify", "IMAGE|EXTENSION -cert FILE… [-digest SHA256]", "signature, digest, manifest, modules, and the scan; or hash tree",
     verify_command,
     "-cert FILE      whom to trust; may be repeated\n"
     "-digest SHA256  what the file's digest must be\n"},
    {"diff", "IMAGE IMAGE", "what differs; ends with 1 when something does", diff_command},
    {"scan", "IMAGE|SQUASHFS", "shells, interpreters, set-id bits and capabilities on the host's side", scan_command},
    {"sign", "PROGRAM|MACHINE.hcl -key FILE -cert FILE [-o FILE]", "sign an EFI program for Secure Boot, or a machine's configuration, which may then say everything", sign_command,
     "-key FILE   the key\n"
     "-cert FILE  its certificate\n"
     "-o FILE     where it is written; in place unless said\n"},
    {"sign-arguments", "PROFILE.hcl|MACHINE.hcl -sign KEYS [-arch amd64|arm64]",
     "sign the kernel arguments of a `boot` block for Secure Boot, and print the line that goes into the block", sign_arguments_command,
     "-sign KEYS  sign with KEYS.key and KEYS.crt, whose certificate the machines' firmware has\n"
     "-arch ARCH  the machines' processor: amd64 unless said\n"},
    {"write", "DISK-IMAGE DEVICE [-yes SERIAL|BYTES]",
     "put a disk image (.raw, .iso) on a device and read it back; says what -yes has to name", write_command,
     "-yes SERIAL|BYTES  that all on the device may be lost: its serial number, or its size where it has none\n"},
    {"rotate", "OLD NEW -o DIR [-loader FILE]",
     "what a change from the keys OLD.key to NEW.key takes on machines with Secure Boot: two steps for `sign { rotation = … }`", rotate_command,
     "-o DIR        where the two steps are written\n"
     "-loader FILE  another boot loader than this host's for amd64\n"},
    {"keygen", "PATH [-name NAME] [-bits N]", "make PATH.key and the certificate PATH.crt", keygen_command,
     "-name NAME  whose certificate it is: \"Steppe image signing\" unless said\n"
     "-bits N     2048, which all firmware knows, to 8192\n"},
};

std::string usage() {
  std::string out = "steppe-image makes and looks at Steppe's images.\n\n";
  for (const Command& one : kCommands)
    out += std::format("  steppe-image {} {}\n      {}\n", one.name, one.arguments, one.what);
  return out + "\nsteppe-image COMMAND -help says what a command's options are for.\n";
}

std::string usage_of(const Command& command) {
  std::string out = std::format("Usage: steppe-image {} {}\n\n  {}\n", command.name, command.arguments, command.what);
  if (!command.options.empty()) out += std::format("\n{}", command.options);
  return out;
}

bool asks_for_help(std::string_view word) { return word == "-h" || word == "-help" || word == "--help"; }

}  // namespace

int run_command(Context& context, const std::vector<std::string>& words) {
  if (words.empty() || words[0] == "help" || asks_for_help(words[0])) {
    (words.empty() ? context.error : context.out)(usage());
    return words.empty() ? 2 : 0;
  }
  for (const Command& one : kCommands) {
    if (one.name != words[0]) continue;
    if (std::ranges::any_of(words, asks_for_help)) {
      context.out(usage_of(one));
      return 0;
    }
    const Result<int> code = one.run(context, {words.begin() + 1, words.end()});
    if (code.ok()) return *code;
    context.error(std::format("steppe-image {}: {}\n", one.name, code.error().message()));
    return 1;
  }
  context.error(std::format("steppe-image: no command \"{}\"\n\n{}", words[0], usage()));
  return 2;
}

}  // namespace steppe::cli
