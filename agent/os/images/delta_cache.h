#pragma once

#include <list>
#include <mutex>
#include <set>
#include <string>

#include "agent/os/images/store.h"
#include "agent/schema/rollout.pb.h"

namespace steppe::images {

// A server's deltas between the files of its store. Each is made when a machine first asks for it. None is replicated or
// outlasts the agent, because making it again gives the same bytes. All calls block, and are thread-safe.
class DeltaCache {
 public:
  static constexpr size_t kMostDeltas = 128;
  static constexpr uint64_t kMostBytes = Store::kMaxImage;

  // `files` outlives it.
  DeltaCache(Store& files, std::string directory) : files_(files), directory_(std::move(directory)) {}

  // Answers with a piece of the delta from `base` to the request's file. The reply stays empty if a delta would save less
  // than a tenth. Deltas are made one at a time, and other callers get `preparing`. 404: one of the files is not here.
  endpoint::Outcome<schema::ImageReadReply> read(const std::string& base, const schema::ImageReadRequest& request);
  // Removes the deltas from or to any other file.
  void keep_only(const std::set<std::string>& digests);

 private:
  struct Entry {
    std::string target;
    schema::ImageDelta delta;  // It has no size if it is not worth fetching.
    std::string name() const { return delta.base() + "-" + target; }
  };

  std::optional<Entry> find(const std::string& base, const std::string& target);
  endpoint::Outcome<Entry> make(const std::string& base, const std::string& target);
  void add(const Entry& entry);
  void remove_unlisted();  // requires both mutexes

  Store& files_;
  const std::string directory_;
  std::mutex making_;  // is taken before `mutex_`
  std::mutex mutex_;
  std::list<Entry> entries_;  // The one that was used last is first.
};

}  // namespace steppe::images
