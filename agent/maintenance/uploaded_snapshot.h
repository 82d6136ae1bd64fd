#pragma once

#include <string>

#include "agent/cluster/enrollment/server_api.h"
#include "agent/cluster/server_files/server_files.h"
#include "agent/http/server.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::maintenance {

inline constexpr std::string_view kSnapshotRoute = "/v1/setup/snapshot";

// Keeps the snapshot of a restore in memory, until it is handed to the machine's next start
// (init/machine/restore_order.h). `path` is that of the directory `memory`. Loop thread only.
class UploadedSnapshot {
 public:
  UploadedSnapshot(io::Loop& loop, server_files::ServerFiles& files, const kernel::Beneath& memory, std::string path)
      : loop_(loop), files_(files), memory_(memory), path_(std::move(path)) {}
  UploadedSnapshot(const UploadedSnapshot&) = delete;
  ~UploadedSnapshot();

  // Replaces the snapshot with the request's body.
  io::Task<Result<>> receive(http::ResponseWriter& request);

  // Rehearses the restore in memory, and refuses it if the snapshot's cluster still runs. It returns the region.
  io::Task<Result<std::string>> check(const schema::SetupRequest& request, Secret first_token,
                                      enrollment::ServerApi& api);

  // Leaves the order in `place`, durably.
  Result<> leave_order(const kernel::Beneath& place, const std::string& key, const Secret& first_token) const;

 private:
  io::Task<Result<>> copy_body(http::ResponseWriter& request);

  io::Loop& loop_;
  server_files::ServerFiles& files_;
  const kernel::Beneath& memory_;
  std::string path_;
  bool receiving_ = false, complete_ = false;
};

}  // namespace steppe::maintenance
