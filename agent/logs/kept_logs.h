#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/logs/source.h"
#include "agent/schema/logs.pb.h"
#include "init/base/clock.h"

// The logs of allocations that the node has removed, in kKeptDirectory. They are hard links, so keeping copies nothing.
namespace steppe::logs {

inline constexpr size_t kMostKeptAllocs = 1000;

using KeptRecords = std::map<std::string, schema::KeptOutputRecord>;  // by allocation

// (blocks) Keeps the newest two files of each stream, and older ones while the allocation stays within `share`. Returns
// the record with its size, which is 0 if there was no output. May be repeated.
Result<schema::KeptOutputRecord> keep_logs(const std::string& alloc_dir, const std::string& alloc_id,
                                           schema::KeptOutputRecord record, Bytes share);

// (blocks) Also removes what an agent left unfinished.
Result<KeptRecords> read_kept_logs(const std::string& alloc_dir);
Result<> remove_kept_logs(const std::string& alloc_dir, const std::string& alloc_id);

// The allocations that must go so that the rest is within `size` and no older than `oldest`.
std::vector<std::string> kept_logs_to_remove(const KeptRecords& records, Bytes size, WallTime oldest);

}  // namespace steppe::logs
