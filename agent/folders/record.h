#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/folders.pb.h"
#include "agent/server/core/core.h"

// A folder's record is its rows of tables::kFolderEntries, one for each object that it declares (decision 0591).
namespace steppe::folders {

std::string entry_id(std::string_view folder, const schema::FolderKey& key);

// Is blank but for its folder and key if the record lacks the object.
schema::FolderEntry entry_of(const state::Snapshot& snapshot, const std::string& folder, const schema::FolderKey& key);

// Of all folders for the name "*".
std::vector<schema::FolderEntry> entries_of(const state::Snapshot& snapshot, const std::string& folder);

// The entry of another folder that declares the same object.
std::optional<schema::FolderEntry> entry_elsewhere(const state::Snapshot& snapshot, const schema::FolderEntry& entry);

// Release 0.3.0 kept records in the variables steppe/folders/NAME/PAGE of any namespace. This copies those that were
// written since the last call, and leaves them for a cluster that goes back. It needs the keyring, so it is no step of
// agent/server/migrations. On the leader's loop thread.
io::Task<endpoint::Outcome<>> migrate_records(server::Core& core);

}  // namespace steppe::folders
