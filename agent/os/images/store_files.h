#pragma once

#include <string>

#include "agent/endpoint/failure.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/file_access.h"

// The file operations that this room's stores share. All of them block.
namespace steppe::images {

// Makes the last two directories of the path, since a new machine has neither.
Result<kernel::Beneath> open_directory(const std::string& path);
// Gives 0 for a file that is absent.
Result<uint64_t> size_of(const kernel::Beneath& directory, const std::string& name);
Result<std::string> digest_of(const kernel::Beneath& directory, const std::string& name);
Result<> sync_directory(const kernel::Beneath& directory);
Result<std::string> read_piece(const kernel::Fd& file, uint64_t offset, size_t most);
Result<std::string> read_piece(const std::string& path, uint64_t offset, size_t most);
Result<kernel::FileSystemUsage> usage_of(const std::string& directory);
// Fails with 507 unless Store::kLeftFree bytes would remain.
endpoint::Outcome<> check_room(const std::string& directory, uint64_t size);

}  // namespace steppe::images
