#pragma once

#include <map>
#include <string>
#include <string_view>

#include "agent/cli/declared/plan.h"

namespace steppe::cli::declared {

// The file of `plan -out`. It has digests of each object in the folder and in the cluster, and no values. Pure.
class SavedPlan {
 public:
  static std::string text_of(const Session& session, const Plan& plan, Pruning pruning);
  static Result<SavedPlan> parse(std::string_view text);

  Pruning pruning() const { return pruning_; }

  // kExists names each change of `now` that is not the saved one. An object that needs no change passes, so that an
  // interrupted apply can be repeated.
  Result<> covers(const Session& session, const Plan& now) const;

 private:
  Pruning pruning_ = Pruning::kOff;
  std::map<std::string, std::pair<std::string, std::string>> steps_;  // state and intent, by the digest of the key
};

}  // namespace steppe::cli::declared
