#include "agent/changes/repeats.h"

#include <utility>

namespace steppe::changes {

bool Repeats::is_first(const schema::ChangeDraft& draft) {
  const bool is_refusal = draft.change().kind() == "refusal";
  Seen& seen = is_refusal ? refusals_ : reads_;
  std::string key = draft.SerializeAsString();
  if (const auto before = seen.find(key); before != seen.end()) {
    schema::Change& change = *before->second.mutable_change();
    change.set_count(change.count() + 1);
    return false;
  }

  if (seen.size() < kMostOfKind) return seen.emplace(std::move(key), draft).second;
  if (is_refusal) ++other_refusals_;
  return !is_refusal;
}

std::vector<schema::ChangeDraft> Repeats::take() {
  std::vector<schema::ChangeDraft> out;
  for (Seen* seen : {&refusals_, &reads_}) {
    for (auto& [key, draft] : std::exchange(*seen, {})) {
      if (draft.change().count() > 0) out.push_back(std::move(draft));
    }
  }
  if (other_refusals_ == 0) return out;

  schema::Change& others = *out.emplace_back().mutable_change();
  others.set_kind("refusal");
  others.set_actor("various");
  others.set_action("various");
  others.set_result("too many to list");
  others.set_count(std::exchange(other_refusals_, 0));
  return out;
}

}  // namespace steppe::changes
