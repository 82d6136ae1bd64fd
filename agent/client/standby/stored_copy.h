#pragma once

#include <stop_token>
#include <string>

#include "agent/schema/standby.pb.h"
#include "init/sys/kernel/beneath.h"

// The tree of a complete copy or a generation. Beside the volumes and the manifest it has these files:
//
//   tally       the files and bytes of each volume. That of a partial copy has one more line, so that an earlier
//               release takes the copy for damaged
//   checksums   agent/volumes/archive/checksums.h. A restored backup and a copy by an earlier release have none
//   restored    marks a restored backup
//   damaged     what a check has found
//   unreadable  marks damage that the disk has reported
//
// All calls block.
namespace steppe::client::copy_files {

inline constexpr const char *kTallyFile = "tally", *kChecksumsFile = "checksums", *kRestoredFile = "restored";
inline constexpr const char *kDamagedFile = "damaged", *kUnreadableFile = "unreadable";

// Counts the files that the checksums name. It walks a copy that has none.
Result<> write_tally(const kernel::Beneath& copy, const schema::MomentManifest& manifest);
// Returns the manifest, with the sizes of the tally. kNotFound if there is no copy.
Result<schema::MomentManifest> read_copy(const std::string& tree);

// These fail with kCorrupt for damage, which they record.
enum class Depth : uint8_t { kTally, kChecksums };
Result<> check_copy(const std::string& tree, Depth depth, const std::stop_token& stop);
// Checks one part of the checksums, and returns the number of the next: 0 after the last.
Result<uint64_t> scrub_copy(const std::string& tree, uint64_t part);
// Returns what was recorded, or "".
std::string damage_of(const std::string& tree);

}  // namespace steppe::client::copy_files
