#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/http/client.h"
#include "agent/schema/backups.pb.h"

namespace steppe::server {

// Where scheduled snapshots and the objects of backups go. A name may have directories. All calls end at the deadline
// that it was made with. Loop thread.
class SnapshotStore {
 public:
  struct File {
    std::string name;
    uint64_t size = 0;
    std::string sha256 = {};  // in hex
    std::string md5 = {};  // in base64; empty unless wants_md5(), and where the host forbids MD5
  };

  struct Range {
    std::string bytes;
    uint64_t file_size = 0;
  };

  virtual ~SnapshotStore() = default;

  virtual bool wants_md5() const { return false; }
  // The file appears whole or not at all.
  virtual io::Task<Result<>> put(File file, http::BodySource content) = 0;
  // The SHA-256 of what is stored, in hex.
  virtual io::Task<Result<std::string>> read_back(std::string name) = 0;
  virtual io::Task<Result<std::vector<std::string>>> list(std::string prefix) = 0;
  virtual io::Task<Result<>> remove(std::string name) = 0;

  // Returns fewer bytes at the file's end, and nothing if the store is there but lacks the file. Requires length > 0.
  virtual io::Task<Result<std::optional<Range>>> read(std::string name, uint64_t offset, uint64_t length) = 0;
  // Returns the files in a directory and in its subdirectories, by their last names and with their sizes.
  virtual io::Task<Result<std::vector<File>>> files_below(std::string directory) = 0;
  // Returns the last names of the directories in one, and none if that is missing.
  virtual io::Task<Result<std::vector<std::string>>> directories_in(std::string directory) = 0;

  // Tells whether its files would be lost with the disk that has this server's state.
  virtual io::Task<Result<bool>> is_on_server_disk() { co_return false; }
};

}  // namespace steppe::server
