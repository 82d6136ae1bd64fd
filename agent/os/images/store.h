#pragma once

#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/endpoint/failure.h"
#include "init/base/bytes.h"
#include "init/base/clock.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::images {

// 64 hexadecimal digits in lower case.
bool is_digest(std::string_view text);

// Files by their SHA-256, in a directory of the agent's: DIGEST.part until all of it is here and has that digest, then
// DIGEST. All calls block; thread-safe. What a restart of the agent leaves goes on.
class Store {
 public:
  static constexpr uint64_t kMaxImage = 512u << 20;
  static constexpr uint64_t kLeftFree = 64u << 20;  // bytes that an upload leaves on its file system

  enum class Keeps : uint8_t {
    kLast,  // files on their way into a machine: one, or two of which each keeps the other; others take their place
    kAll,  // until they are removed, and over a power cut
    kWhole,  // likewise, but a power cut may cost what has arrived of a file that is not whole
  };
  explicit Store(std::string directory, Keeps keeps = Keeps::kLast, uint64_t max_file = kMaxImage)
      : directory_(std::move(directory)), keeps_(keeps), max_file_(max_file) {}
  const std::string& directory() const { return directory_; }

  // The bytes of `digest` from `offset` on. Gives how many of its `size` bytes are here now: a piece that does not
  // begin there is not written. 400 for words that cannot be meant and for a whole that has another digest (it is
  // removed), 507 without room. `keep`: the digest of what stays beside it, or "".
  endpoint::Outcome<uint64_t> write(const std::string& digest, uint64_t offset, uint64_t size, ByteView data,
                                    const std::string& keep = "");
  // For whoever fetches it from elsewhere: writes at most `most` bytes as DIGEST.part, all of them checked, then calls
  // finish(). `most` leaves room for them twice. Nullopt: all of it is here. 507 without room.
  struct Place {
    kernel::Beneath directory;
    std::string name;
    Bytes most;
  };
  endpoint::Outcome<std::optional<Place>> begin(const std::string& digest);
  endpoint::Outcome<uint64_t> finish(const std::string& digest);  // how many bytes it has
  // Gives a path for whoever computes the file. Nobody reads it until finish_draft() has checked its digest. Both fail as
  // write() does.
  endpoint::Outcome<std::string> begin_draft(const std::string& digest, uint64_t size);
  endpoint::Outcome<> finish_draft(const std::string& digest);
  // Takes over a file of the same file system whose digest the caller has checked.
  endpoint::Outcome<> adopt(const kernel::Beneath& from, const std::string& name, const std::string& digest);
  // The path of an image that is here; 404 when it is not, or not all of it.
  endpoint::Outcome<std::string> find(const std::string& digest);
  // At most `most` bytes of a whole file, from `offset` on; 404 as find().
  endpoint::Outcome<std::string> read(const std::string& digest, uint64_t offset, size_t most);
  // The same of a file that may still be on its way, and is not checked then. Empty: nothing is here at `offset`.
  std::string read_so_far(const std::string& digest, uint64_t offset, size_t most);
  struct File {
    std::string digest;
    bool whole = false;
    uint64_t size = 0;
    WallTime modified = {};
  };
  Result<std::vector<File>> list();
  void remove(const std::string& digest);  // whole or not

 private:
  std::mutex mutex_;
  std::condition_variable checked_;
  const std::string directory_;
  const Keeps keeps_;
  const uint64_t max_file_;
  std::set<std::string> checking_;  // files that are being written, or read for their digests, without the mutex
};

}  // namespace steppe::images
