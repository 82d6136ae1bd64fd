#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "init/machine/disk_plan.h"
#include "init/machine/storage/encrypted_volumes.h"
#include "init/machine/storage/full_repair.h"
#include "init/machine/storage/hardware.h"
#include "init/machine/storage/xfs.h"

namespace steppe::storage {

inline constexpr const char* kStateAt = "/state";
inline constexpr const char* kDataAt = "/data";
inline constexpr const char* kEspAt = "/efi";
inline constexpr const char* kConfigAt = "/run/steppe/config";  // must be there
inline constexpr const char* kFormatter = "/usr/sbin/mke2fs";
inline constexpr const char* kChecker = "/usr/sbin/e2fsck";

// How long each part may take at most. Without the check of data the sum is less than what PID 1 gives the step, which Hardware::run has it
// extend. One that was cut off would begin anew at each start, with /data in memory meanwhile.
inline constexpr Duration kBootDiskLimit = std::chrono::minutes(3);    // until the disk that was booted from is there; a trial has five, one of them for its agent to last
inline constexpr Duration kChosenDiskLimit = std::chrono::seconds(20); // at least, until one that is chosen is; it has what is left of kBootDiskLimit, too
inline constexpr Duration kAnyDiskLimit = std::chrono::seconds(4);     // until any disk is, while a controller may bring one
inline constexpr Duration kFormatLimit = std::chrono::seconds(60);
inline constexpr Duration kCheckStateLimit = std::chrono::seconds(60);
inline constexpr Duration kCheckDataLimit = std::chrono::hours(4);

// One of the places where a file system of the machine's own may be mounted.
struct Place {
  std::string device;   // "/dev/vda2"; "": nothing of a disk is mounted there
  std::string done;     // "created", "checked", "repaired", "not checked"; then ", XFS" and ", encrypted" if it is
  std::string why;      // when nothing is mounted
  std::string damaged = {};  // the partition that is there, and cannot be mounted
};
struct Outcome {
  Place esp, config, state, data;
  bool boot_disk_missing = false;  // it is known what was booted from, and that has not come: esp.why says so
  bool encrypted = false;          // the machine was installed so
  bool locked = false;             // and its key was not to be had: no disk was changed, state.why says why
  bool data_is_xfs = false;
  std::vector<FullRepair> repairs = {};  // of the partitions that were marked for one
};

// Lines for whoever stands before the machine, and for the log.
struct Speech {
  std::function<void(std::string_view text)> say;    // what was decided
  std::function<void(std::string_view text)> wrong;  // what failed, and what follows
};

// Is called for a partition that has had a full repair, as soon as it is mounted. It may add to the repair's lines.
using AfterRepair = std::function<void(repair::PartitionRepair& made)>;

// Mounts the ESP, and the one configuration partition of any disk, read-only; asks `wanted` which disks are chosen (a file on either may
// say); lays state and data out, checks and mounts them. Once state is there `take_state` gets its device, before anything on it is read, and
// `wanted` is asked again, now for data alone: what was applied over the machine's API lies there.
// What fails is said and left out: /state and /data are then what they were before, file systems in memory.
//
// A partition that cannot be repaired is never formatted: only one that this code made and did not finish, or that was found
// without anything in it. Once at a start, by one process.
//
// A machine is encrypted if its state partition is a LUKS volume or has machine::kEncrypted, or if its ESP holds a sealed key. Such a
// machine changes no disk before it has its key, and encrypts every partition that it formats. It converts none.
Outcome set_up(Hardware& hardware, const std::function<machine::Disks()>& wanted, const std::function<void(const std::string& device)>& take_state, const Speech& speech,
               const Unlocking& unlocking = {}, XfsSupport xfs = XfsSupport::kLacking, const AfterRepair& after_repair = {});

// Instead of it: no disk is mounted or written, so that each may be installed to.
Outcome leave_alone(std::string_view why, const Speech& speech);

// As /run/steppe/storage has it: one line "steppe-storage 1", then "esp", "config", "state", "data", each with "DEVICE DONE" or "- WHY".
// A line "damaged state DEVICE" or "damaged data DEVICE" may follow.
std::string describe(const Outcome& outcome);

// What mke2fs is asked for: everything that follows from a configuration file otherwise. `uuid` and `hash_seed` are GUIDs as text.
struct FormatRequest {
  std::string device, label, uuid, hash_seed;
  Bytes size;
};
std::vector<std::string> format_arguments(const FormatRequest& request);

// Makes the file system of a partition on `disk`, which has blocks of that many bytes; its id is the partition's. The partition keeps its marks.
// With `volumes` the file system lies in a new encrypted volume, which is left open.
Result<> make_ext4(Hardware& hardware, const std::string& disk, uint64_t block_bytes, const machine::Partition& partition, std::string label,
                   EncryptedVolumes* volumes = nullptr);

}  // namespace steppe::storage
