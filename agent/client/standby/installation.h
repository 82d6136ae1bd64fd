#pragma once

#include <stop_token>
#include <string>

#include "agent/client/standby/copy_files.h"
#include "agent/client/volumes/replaced_files.h"

// Puts a copy into the node's volumes, all of them or none (agent/volumes/archive/replacement.h). The record in the
// instance's directory says what follows a crash:
//
//   record     the volumes                                       settle_installation()
//   written    get the new files staged, and the old set aside   puts both back, and removes the record
//   committed  get the new files, and give up the old            finishes that
//   done       belong to their tasks                             does nothing
//
// A restored backup is renamed into a volume on its file system, so it needs its room once. A standby copy is cloned: it
// may be the only one, and must outlast a failover that the servers give up. No task may use the volumes until the
// installation is settled. All calls block.
namespace steppe::client::copy_files {

// The record is empty if there is none.
Result<schema::CopyInstallation> read_installation(const std::string& directory);
inline bool is_unsettled(const schema::CopyInstallation& record) { return !record.id().empty() && !record.done(); }

struct Installation {
  std::string id;
  bool replace = false;
  Copy copy = {};
  std::vector<schema::HomeData> places = {};  // for each volume of the copy, with its real path on this node
};
// kExists: install() would have to replace files.
Result<> check_way_is_free(const std::string& directory, const Installation& installation);
// Changes no volume before all are known to be empty or replaceable. A repeat under the same id overwrites no task's
// files. Returns notes for the owner. After an error, settle_installation() must follow.
Result<std::vector<std::string>> install(const std::string& directory, const Installation& installation,
                                         const ReplacedFiles& replaced, const std::stop_token& stop);
// kUnavailable while a volume is another directory than it was, as before its disk is mounted.
Result<> settle_installation(const std::string& directory, const ReplacedFiles& replaced);

}  // namespace steppe::client::copy_files
