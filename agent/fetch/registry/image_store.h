#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "agent/fetch/registry/manifest.h"
#include "init/base/clock.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::registry {

// An image under a name.
struct Stored {
  std::string name;
  std::string scope;  // the namespace that may use it; empty: all
  bool from_docker = false;
  Image image;
  std::string tag = {};  // for a name with a digest: the name with the tag that a job's version has pinned to it

  const std::string& shown_name() const { return tag.empty() ? name : tag; }
  std::string encode() const;  // JSON, format version 1
  static Result<Stored> decode(std::string_view text);
};

// A node's images on disk:
//
//   layers/DIFF_ID/root/       unpacked; gets this name only after it is verified and synced
//   layers/DIFF_ID/for[-NAME]  who has shown that they can get the layer: all, or one namespace
//   images/HASH                a Stored, by the hash of scope and name; its time is that of its last use
//   uses/ALLOC.HASH            a Stored that a task runs or is pulling, whose layers therefore stay
//   ended/ALLOC.HASH           the same after its allocation has ended; it keeps no layers
//   way-back/INSTANCE.HASH     what an instance's last working version ran, whose layers stay as well
//   way-back/INSTANCE.left     is empty, and says since when that version no longer runs
//   tmp/                       what is being unpacked or removed; emptied by the next agent
//   .downloads/                the starts of layers whose download has broken off (partial_downloads.h)
//
// Nothing is made on disk before the first pull. All calls block. Thread-safe.
class ImageStore {
 public:
  // Removes what an earlier agent left in tmp/.
  explicit ImageStore(std::string path);

  // The namespace's own, else everybody's. Absent too when its record is damaged or one of its layers is gone.
  // A tag without a record finds the image that was pinned for it and last used, and a digest finds a tag's record.
  std::optional<Stored> find(const std::string& name, const std::string& space) const;
  Result<> keep(const Stored& stored);
  // A tag's pinned images stay, but only by their digests.
  void forget(const std::string& name, const std::string& scope);

  // Keeps the image's layers, also those that are still to come, until release(). Returns those that `stored.scope` lacks.
  Result<std::vector<Layer>> use(const Stored& stored, std::string_view alloc_id, std::string_view task);
  // Of each allocation for which `over` is true.
  Result<> release(const std::function<bool(std::string_view alloc_id)>& over);

  // What a task runs, or ran last. kNotFound after forget_ended() of its allocation.
  Result<Stored> image_of(std::string_view alloc_id, std::string_view task) const;
  Result<> forget_ended(const std::function<bool(std::string_view alloc_id)>& known);

  // Takes each instance with the allocation whose images it keeps. Without an allocation, it keeps those that it had.
  // One that has vanished in the middle of an update keeps them for a day, since a failed allocation is soon collected.
  Result<> keep_ways_back(const std::map<std::string, std::string>& allocs, WallTime now);

  // By name. It includes an image that tasks still run though its tag has moved.
  struct Listed {
    Stored stored;
    WallTime last_used;
    uint64_t tasks = 0;
  };
  Result<std::vector<Listed>> list() const;

  const std::string& path() const { return path_; }
  bool has_layer(const std::string& diff_id, const std::string& scope) const;
  std::string layer_path(const std::string& diff_id) const;
  // A new directory in tmp/ with an empty "root" in it.
  struct Staging {
    std::string name;
    kernel::Fd root;
  };
  Result<Staging> stage();
  Result<> commit(const Staging& staging, const std::string& diff_id, const std::string& scope,
                  const std::vector<std::string>& opaque);
  Result<> discard(const Staging& staging);

  // While more than `threshold` percent of the disk or its inodes are in use: removes layers of no image, then the
  // images that no task uses or may go back to, and none has used since `used_before`, the longest unused first. Returns their names.
  Result<std::vector<std::string>> collect(double threshold, WallTime used_before);

 private:
  Result<kernel::Beneath> open_for_writing() const;
  Result<> remove_unreferenced_layers(const kernel::Beneath& root);

  const std::string path_;
  std::mutex mutex_;  // between a new use and the choice of layers to remove
  std::atomic<uint64_t> serial_ = 0;
};

}  // namespace steppe::registry
