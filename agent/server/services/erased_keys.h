#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace steppe::server {

// When keys were erased, which the state does not keep. An answer may be too late, which wakes a watch for nothing, but is
// never too early. Pure.
class ErasedKeys {
 public:
  static constexpr size_t kMostKept = 4096;

  // The keys are now as of `index`. Unless advance() has said so, any key may have been erased then.
  void catch_up(uint64_t index);
  // One entry has taken the keys from `before` to `after`. note() is told what it has erased.
  void advance(uint64_t before, uint64_t after);
  void note(std::string key);

  uint64_t last_of(std::string_view key) const;
  uint64_t last_below(std::string_view prefix) const;

 private:
  void forget_all();

  std::map<std::string, uint64_t, std::less<>> erased_;
  uint64_t index_ = 0;
  uint64_t known_since_ = 0;
};

}  // namespace steppe::server
