#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "agent/http/client.h"
#include "agent/schema/enrollment.pb.h"
#include "init/base/result.h"
#include "init/base/secret.h"
#include "init/io/task.h"

namespace steppe::enrollment {
struct Applicant;
}

namespace steppe::server_files {

// What is done with servers' files while no agent need run. The command line knows no server's code: main/ hands this in.
class ServerFiles {
 public:
  virtual ~ServerFiles() = default;

  struct Rows {
    std::string kind;
    uint64_t count = 0;
    uint64_t bytes = 0;
  };
  struct SnapshotSummary {
    int64_t created_ns = 0;
    uint64_t index = 0;
    uint64_t term = 0;
    std::string cluster_id, region, program;
    uint32_t cluster_version = 0;
    uint64_t file_bytes = 0;
    std::vector<Rows> rows;  // the largest first
  };
  // Reads the whole file: an error says what is wrong with it.
  virtual io::Task<Result<SnapshotSummary>> inspect_snapshot(std::string path) = 0;
  // All rows as JSON, those that pass the filter expression.
  virtual io::Task<Result<>> show_snapshot(std::string path, std::string filter, http::BodySink sink) = 0;

  struct Member {
    std::string name, address, id;
    bool stays = false;
  };
  // What the server that has a data directory knows.
  struct Standing {
    std::string cluster_id;
    uint64_t last_index = 0;
    uint64_t last_term = 0;
    uint64_t uncertain = 0;  // entries at the log's end of which this server never heard that they are committed
    uint64_t jobs = 0, nodes = 0, allocs = 0;
    std::vector<Member> members;
  };
  // Changes nothing. kUnavailable while an agent uses the directory.
  virtual io::Task<Result<Standing>> look_at_server(std::string data_dir) = 0;
  // Makes this server a cluster of its own, whose id is given.
  virtual io::Task<Result<std::string>> recover_server(std::string data_dir) = 0;
  // What opens the secrets of the cluster's state, in base64. Also while an agent runs there.
  virtual io::Task<Result<std::vector<std::string>>> recovery_keys(std::string data_dir) = 0;

  struct RestoreOrder {
    std::string snapshot;  // its path
    const enrollment::Applicant* server = nullptr;
    bool drill = false;
    std::vector<Secret> recovery_keys;
    Secret admin_token;  // is added to the snapshot's tokens, unless it is empty
    bool replaces_member = false;  // the server may take a client's name
  };
  struct PreparedRestore {
    schema::Enrollment own;
    schema::Enrollment old_cluster;  // has only its region, its servers and the public part of its authority
    std::vector<std::string> pushed_files;  // the digests of the content that the snapshot names
    std::function<io::Task<Result<>>(std::string server_dir)> write;
  };
  // Makes a new cluster of one server from a snapshot, in memory. Nothing changes before `write` is called.
  virtual io::Task<Result<PreparedRestore>> prepare_restore(RestoreOrder order) = 0;
};

// Serves those who make a loop of their own.
using MakeServerFiles = std::unique_ptr<ServerFiles> (*)(io::Loop& loop);

// Reads one key in base64 from each line. The error never quotes the text.
Result<std::vector<Secret>> parse_recovery_keys(std::string_view text);

}  // namespace steppe::server_files
