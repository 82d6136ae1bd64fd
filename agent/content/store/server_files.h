#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "agent/content/forms/forms.h"
#include "agent/os/images/store.h"
#include "init/upgrade/sha256.h"

namespace steppe::content {

// A server's content on its disk:
//
//   files/DIGITS      an images::Store. A file gets this name once it is verified and synced.
//   uploads/OWNER.ID  what has arrived of an upload. It outlasts the agent, and a power cut may shorten or damage it.
//
// Nothing is made on disk before the first file comes. All calls block, and are thread-safe.
class ServerFiles {
 public:
  static constexpr Duration kUploadKept = std::chrono::days(1);  // after its last piece
  static constexpr Duration kAbandonedAfter =
      std::chrono::seconds(30);  // It then gives way to one that needs its place.
  static constexpr size_t kMaxUploadsOfOwner = 256;

  struct Upload {
    std::string owner;  // a namespace, or "" for the files that nodes offer
    std::string id;  // hexadecimal digits
    bool operator==(const Upload&) const = default;
  };
  enum class Unknown : uint8_t { kRefuse, kBegin };

  explicit ServerFiles(std::string directory);
  images::Store& store() { return store_; }
  const std::string& directory() const { return directory_; }

  // Returns how many bytes the upload has. A piece that does not begin there is not written. 404 for an unknown one.
  endpoint::Outcome<uint64_t> append(const Upload& upload, uint64_t offset, ByteView piece, Unknown unknown);
  // Moves the upload into the store. If `digest` is given and differs, the upload is removed, and the answer is 400.
  endpoint::Outcome<Form> finish(const Upload& upload, const std::string& digest);
  void cancel(const Upload& upload);
  // Opens what has arrived, for reading.
  endpoint::Outcome<kernel::Fd> open(const Upload& upload);
  // Removes the upload, and returns its bytes. 413 if they are more than `limit`.
  endpoint::Outcome<std::string> take(const Upload& upload, Bytes limit);
  // Stores a small file at once.
  endpoint::Outcome<Form> put(ByteView bytes);

  struct Unfinished {
    Upload upload;
    uint64_t size = 0;
    WallTime written;
  };
  // Returns the uploads of these owners, the longest idle first.
  std::vector<Unfinished> unfinished(const std::vector<std::string>& owners);
  void remove_old_uploads(WallTime now);

  // Returns how many bytes may be written before the reserve is reached. Raft's log may share the file system.
  Result<uint64_t> room();
  // A diskless machine's directory is in its memory.
  bool is_in_memory() const;

 private:
  struct Hashed {
    std::mutex mutex;
    upgrade::Sha256 hash;
    uint64_t size = 0;  // of the upload's start that `hash` has
  };

  Result<kernel::Beneath> uploads();
  std::shared_ptr<Hashed> hashed(const std::string& name);
  void forget(const std::string& name);

  const std::string directory_;
  images::Store store_;
  std::mutex mutex_;  // guards hashed_
  std::map<std::string, std::shared_ptr<Hashed>> hashed_;  // by the upload's file name
};

}  // namespace steppe::content
