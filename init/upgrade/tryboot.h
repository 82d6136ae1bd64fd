#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "init/upgrade/carry.h"
#include "init/upgrade/plan.h"

// Slots of a Raspberry Pi that boots by its own firmware, without UEFI: two FAT partitions, the sides, and autoboot.txt on a third
// that says which one is started. `reboot` with the argument "0 tryboot" starts the other one once (Raspberry Pi documentation,
// "autoboot.txt" and "Fail-safe OS updates"), but only Raspberry Pi's own kernels tell the firmware of that argument. So the
// request is also a file on the idle side, kOnce, which U-Boot removes before it starts that side (image/build/pi_card.cc).
// Neither counts, so the record does. Not tested on a board.
//
//   what holds                                    | how
//   the side that autoboot.txt names stays whole  | only the other one is ever written
//   a half-written side is never started          | its config.txt goes first and comes last
//   autoboot.txt is old or new                    | one sector, overwritten in place
//   kOnce is only ever on a whole, idle side      | it is made last, and goes before that side is cleared or blessed
//   a side has all that the board needs to start  | the board's files are copied from the usual side, before config.txt
//
// The board's files are no part of an image: device trees (*.dtb), U-Boot, and the firmware itself (start*.elf,
// fixup*.dat). The boot loader reads them from the side that it starts.
namespace steppe::upgrade::tryboot {

inline constexpr size_t kAutobootBytes = 512;  // one sector, padded
inline constexpr std::string_view kAutoboot = "autoboot.txt", kConfig = "config.txt", kImage = "steppe.efi";
inline constexpr std::string_view kOnce = "TRY";  // empty, and without a long name: it is one directory entry
inline constexpr std::string_view kLoader = "u-boot.bin";
// upstream_kernel: device trees have the names that Linux gives them.
inline constexpr std::string_view kConfigText =
    "# written by steppe\n[all]\narm_64bit=1\nenable_uart=1\nupstream_kernel=1\nkernel=u-boot.bin\n";
// What U-Boot reads of a side, unpacked from the image: kernel, initrd, format_arguments().
inline constexpr std::string_view kUnpacked[] = {"kernel.img", "initrd.img", "args.txt"};
inline constexpr uint32_t kSides[2] = {2, 3};  // their partitions

// The kernel's arguments as a variable for U-Boot. kInvalid for a character that its shell would not pass on.
Result<std::string> format_arguments(std::string_view arguments);

struct Autoboot {
  uint32_t always = 0, once = 0;  // partitions, 1 to 63
  friend bool operator==(const Autoboot&, const Autoboot&) = default;
};
std::string format_autoboot(const Autoboot& autoboot);  // kAutobootBytes
Result<Autoboot> parse_autoboot(std::string_view text); // kInvalid: not exactly what format_autoboot writes, but for white space and comments

struct Side {
  uint32_t partition = 0;
  uint64_t free_bytes = 0, used_bytes = 0;  // used: by files of ours
  uint64_t board_bytes = 0;                 // of the board's files; part of used_bytes
  bool complete = false;                    // config.txt and all that it needs
  bool armed = false;                       // has kOnce
  Digest digest{}, section{};
  std::optional<Manifest> manifest;
};
struct Facts {
  Side sides[2];
  Autoboot autoboot;
  std::optional<uint32_t> running_partition;  // steppe.boot_side
  std::optional<Digest> running_section;
  Record record;
};

enum class ActKind : uint8_t {
  kClear,     // config.txt of the side first, durably, then all of ours
  kWrite,     // the image, verified, then named kImage
  kUnpack,    // kUnpacked
  kEquip,     // the board's files, from the other side
  kActivate,  // config.txt
  kAutoboot,
  kRecord,
  kArm,     // kOnce is made
  kDisarm,  // and removed
};
struct Act {
  ActKind kind;
  size_t side = 0;
  Step write;         // of kWrite
  Autoboot autoboot;
  Record record;
};
struct Plan {
  std::vector<Act> acts;
  Reboot reboot = Reboot::kNone;
  std::string summary;
};

// As their namesakes in plan.h, with the same codes. stage() leaves the image on the idle side; try_staged() starts it.
Result<Plan> recover(const Facts& facts);
Result<Plan> stage(const Facts& facts, const Candidate& candidate, Downgrade downgrade);
Result<Plan> try_staged(const Facts& facts);
Result<Plan> try_version(const Facts& facts, std::string_view version, Downgrade downgrade);
Result<Plan> return_try(const Facts& facts);
Result<Plan> forgive(const Facts& facts, std::string_view digest);
Result<Plan> bless(const Facts& facts);
Result<Plan> revert(const Facts& facts);
std::vector<Slot> list(const Facts& facts);  // in the order of the sides
uint64_t security_floor(const Facts& facts);
bool trial_runs(const Facts& facts);

// Takes an image in a directory apart into kUnpacked, each synced. May take its time and run in a child.
class Unpacker {
 public:
  virtual ~Unpacker() = default;
  virtual Result<> unpack(SlotDirectory& directory, const std::string& image) = 0;
};
struct Store {
  SlotDirectory* sides[2];
  SlotDirectory& boot;    // with autoboot.txt
  SlotDirectory& record;
  ImageJudge& judge;
  Unpacker& unpacker;
};
Result<Facts> survey(Store& store, const uint32_t partitions[2], std::optional<uint32_t> running_partition, std::optional<Digest> running_section);
Result<> carry_out(const Plan& plan, Store& store, ImageSource* source);

}  // namespace steppe::upgrade::tryboot
