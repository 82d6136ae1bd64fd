#include "agent/client/container_tools/volume_sizes.h"

#include <algorithm>

namespace steppe::client {
namespace {

constexpr uint64_t kMostFilesCounted = 200'000;
constexpr Duration kCountHolds = std::chrono::minutes(1), kCountWithin = std::chrono::seconds(5);
constexpr int kRestsPerCount = 100;  // Counting a volume takes a hundredth of the time, unless it is slow.

}  // namespace

io::Task<Result<kernel::Beneath::Usage>> VolumeSizes::of(std::string path, std::stop_token stop) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await turn_.take({.stop = std::move(stop)}));
  std::erase_if(counted_, [&](const auto& entry) {
    return loop_.now() > entry.second.holds_until && !entry.second.guard.stuck();
  });

  const MonoTime began = loop_.now();
  const auto [entry, fresh] = counted_.try_emplace(path, Counted{.guard = io::HangGuard(loop_), .holds_until = began});
  Counted& counted = entry->second;
  if (!fresh) co_return counted.usage;

  auto count = [path]() -> Result<kernel::Beneath::Usage> {
    STEPPE_TRY(const kernel::Beneath root, kernel::Beneath::at(path));
    return root.usage("", kMostFilesCounted);
  };
  counted.usage = co_await counted.guard.run(std::move(count), io::Deadline::in(loop_, kCountWithin));
  counted.holds_until = loop_.now() + std::min(kCountHolds, kRestsPerCount * (loop_.now() - began));
  co_return counted.usage;
}

}  // namespace steppe::client
