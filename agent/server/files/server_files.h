#pragma once

#include "agent/cluster/server_files/server_files.h"
#include "init/base/rng.h"
#include "init/io/loop.h"

namespace steppe::agent {

// The command line's way to files that only servers' code reads.
class LocalServerFiles final : public server_files::ServerFiles {
 public:
  LocalServerFiles(io::Loop& loop, Rng& rng) : loop_(loop), rng_(rng) {}

  io::Task<Result<SnapshotSummary>> inspect_snapshot(std::string path) override;
  io::Task<Result<>> show_snapshot(std::string path, std::string filter, http::BodySink sink) override;
  io::Task<Result<Standing>> look_at_server(std::string data_dir) override;
  io::Task<Result<std::string>> recover_server(std::string data_dir) override;
  io::Task<Result<std::vector<std::string>>> recovery_keys(std::string data_dir) override;
  io::Task<Result<PreparedRestore>> prepare_restore(RestoreOrder order) override;

 private:
  io::Loop& loop_;
  Rng& rng_;
};

std::unique_ptr<server_files::ServerFiles> make_server_files(io::Loop& loop);

}  // namespace steppe::agent
