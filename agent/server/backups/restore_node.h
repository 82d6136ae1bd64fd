#pragma once

#include "agent/server/backups/backup_context.h"

// Chooses the node of a restore. `named` is the id that the owner has given, or empty.
namespace steppe::server {

// Returns a node that can run the instances of these homes, answers, and has restic. Loop thread.
io::Task<Result<std::string>> choose_restore_node(BackupContext& context, std::vector<schema::Home> homes,
                                                  std::string named, std::stop_token stop);
// Returns the node on which the instance's task can load a dump. Pure.
Result<std::string> node_for_dump(const state::Snapshot& snapshot, const schema::Home& home, const std::string& named);

}  // namespace steppe::server
