#pragma once

#include <map>
#include <mutex>
#include <optional>

#include "agent/content/store/server_files.h"
#include "agent/os/images/delta_cache.h"
#include "agent/server/content/rows.h"

namespace steppe::content {

// Returns the file of the request's bases that is most likely an earlier version of `target`: one of the same repository,
// or an artifact of the same name, with the nearest size. Pure.
std::optional<schema::ContentBlob> choose_base(const state::Snapshot& snapshot, const schema::ContentBlob& target,
                                               const schema::ContentReadRequest& request);

// Makes deltas between a server's files, by the cache that OS images use. All calls block, and are thread-safe.
class Deltas {
 public:
  // `files` outlives it.
  explicit Deltas(ServerFiles& files);

  // Fills in a piece of the delta, or `preparing`. The reply has neither if the whole file is the better choice.
  endpoint::Outcome<> read(const schema::ContentBlob& base, const schema::ContentBlob& target,
                           const schema::ContentReadRequest& request, schema::ContentReadReply& reply);

 private:
  using Forms = std::pair<Form, Form>;  // of the base and the target

  endpoint::Outcome<Form> stage(const schema::ContentBlob& blob, bool decompress);
  endpoint::Outcome<Forms> make(const schema::ContentBlob& base, const schema::ContentBlob& target, bool decompress);

  ServerFiles& files_;
  images::Store staged_;  // has the two forms while their delta is made
  images::DeltaCache cache_;
  std::mutex making_;
  std::mutex mutex_;  // guards made_
  std::map<std::string, std::optional<Forms>> made_;  // by the request; empty if no delta can be made
};

}  // namespace steppe::content
