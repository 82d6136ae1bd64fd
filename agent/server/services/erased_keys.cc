#include "agent/server/services/erased_keys.h"

#include <algorithm>
#include <utility>

namespace steppe::server {

void ErasedKeys::forget_all() {
  erased_.clear();
  known_since_ = index_;
}

void ErasedKeys::catch_up(uint64_t index) {
  if (std::exchange(index_, index) != index) forget_all();
}

void ErasedKeys::advance(uint64_t before, uint64_t after) {
  if (index_ == after) return;
  catch_up(before);
  index_ = after;
}

void ErasedKeys::note(std::string key) {
  erased_[std::move(key)] = index_;
  if (erased_.size() > kMostKept) forget_all();
}

uint64_t ErasedKeys::last_of(std::string_view key) const {
  const auto found = erased_.find(key);
  return found == erased_.end() ? known_since_ : found->second;
}

uint64_t ErasedKeys::last_below(std::string_view prefix) const {
  uint64_t last = known_since_;
  for (auto at = erased_.lower_bound(prefix); at != erased_.end() && at->first.starts_with(prefix); ++at)
    last = std::max(last, at->second);
  return last;
}

}  // namespace steppe::server
