#pragma once

#include <string>

#include "agent/schema/changes.pb.h"
#include "agent/state/snapshot.h"

namespace steppe::changes {

class Names {
 public:
  // Turns a draft's ids into the names that they have now, and clears them. An allocation or a deployment also gives
  // the record its job and namespace.
  void fill_in(const state::Snapshot& snapshot, schema::ChangeDraft& draft);

 private:
  const std::string& name_of_token(const state::Snapshot& snapshot, const std::string& accessor);

  // The last token that was looked up, since a burst of writes has one.
  std::string accessor_, name_;
  uint64_t tokens_index_ = 0;
};

}  // namespace steppe::changes
