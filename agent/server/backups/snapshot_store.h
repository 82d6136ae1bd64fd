#pragma once

#include <memory>
#include <string>
#include <vector>

#include "agent/http/client.h"
#include "agent/schema/backups.pb.h"

namespace steppe::server {

// Where scheduled snapshots go. All calls end at the deadline that it was made with. Loop thread.
class SnapshotStore {
 public:
  struct File {
    std::string name;
    uint64_t size = 0;
    std::string sha256 = {};  // in hex
    std::string md5 = {};  // in base64; empty where the host forbids MD5
  };

  virtual ~SnapshotStore() = default;

  // The file appears whole or not at all.
  virtual io::Task<Result<>> put(File file, http::BodySource content) = 0;
  // The SHA-256 of what is stored, in hex.
  virtual io::Task<Result<std::string>> read_back(std::string name) = 0;
  virtual io::Task<Result<std::vector<std::string>>> list(std::string prefix) = 0;
  virtual io::Task<Result<>> remove(std::string name) = 0;
};

}  // namespace steppe::server
