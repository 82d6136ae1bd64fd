#pragma once

#include <stop_token>
#include <string>

#include "init/io/loop.h"
#include "init/io/task.h"
#include "init/machine/storage/storage.h"

// What a machine does before, for and after a full repair of its partitions. `root` is "/" except in tests.
namespace steppe::node {

// Returns the device of "state" or "data" if the storage step has found it damaged, and else "". Blocks.
std::string damaged_partition(const std::string& run, std::string_view name);

// Marks state and data for the next start, and returns their devices as one text. Blocks.
Result<std::string> order_repair(const std::string& root, const std::string& run);

// Gives lost files their names back, and adds to the repair's lines what is left without one. Call it once the
// partition and /state are mounted. Blocks.
void recover_names(const std::string& root, repair::PartitionRepair& made);

// Shows the repairs of this start, and keeps them for `steppe machine repair`. Blocks.
void report_repairs(const std::string& root, const std::vector<storage::FullRepair>& repairs,
                    const storage::Speech& speech);

// Notes the names on both partitions every hour, and once more at `stop`.
io::Task<void> keep_noting_names(io::Loop& loop, std::string root, std::string run, std::stop_token stop);

}  // namespace steppe::node
