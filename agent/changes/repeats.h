#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/schema/changes.pb.h"

namespace steppe::changes {

// Counts the repeats of refusals and of reads, so that a program which polls or retries leaves two records in a period.
// Pure.
class Repeats {
 public:
  static constexpr size_t kMostOfKind = 500;

  // Returns whether the draft needs a record now. Beyond kMostOfKind different ones, refusals are only counted, and each
  // read is recorded.
  bool is_first(const schema::ChangeDraft& draft);

  // Ends the period. Returns a draft, with its count, for each that was repeated.
  std::vector<schema::ChangeDraft> take();

 private:
  using Seen = std::map<std::string, schema::ChangeDraft>;  // by their encoding

  Seen refusals_, reads_;
  int64_t other_refusals_ = 0;
};

}  // namespace steppe::changes
