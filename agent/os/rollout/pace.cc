#include "agent/os/rollout/pace.h"

#include <algorithm>
#include <vector>

#include "agent/os/rollout/spec.h"

namespace steppe::rollout {
namespace {

using namespace std::chrono_literals;

// A drain, a boot of 30 s, and the minute of heartbeats after which a machine finds its image good.
constexpr Duration kUsualTimeWithoutWork = 105s;

Duration mean_turn(const schema::RolloutSpec& spec, std::span<const schema::RolloutNode> nodes) {
  std::vector<int64_t> times;
  for (const schema::RolloutNode& node : nodes) {
    if (node.state() == "done" && node.modify_time() > node.start_time())
      times.push_back((node.modify_time() - node.start_time()) / std::nano::den);
  }
  if (times.empty()) return usual_turn(spec);
  return std::max<Duration>(1s,
                            std::chrono::seconds(std::ranges::fold_left(times, 0L, std::plus()) / std::ssize(times)));
}

}  // namespace

int64_t full_pace(const schema::RolloutSpec& spec, int64_t all) {
  return amount_of(spec.max_unavailable().empty() ? "10%" : spec.max_unavailable(), all);
}

int64_t present_pace(const schema::Rollout& rollout, int64_t all) {
  const int64_t full = full_pace(rollout.spec(), all);
  return rollout.spec().max_unavailable().empty() ? std::clamp<int64_t>(rollout.pace(), 1, full) : full;
}

Duration usual_turn(const schema::RolloutSpec& spec) { return kUsualTimeWithoutWork + Duration(spec.soak()); }

Duration time_left(const schema::Rollout& rollout, std::span<const schema::RolloutNode> nodes, int64_t servers,
                   WallTime now) {
  const schema::RolloutSpec& spec = rollout.spec();
  int64_t all = 0, left = 0;
  for (const schema::RolloutNode& node : nodes) {
    const std::string& state = node.state();
    all += node.position() > 0 ? 1 : 0;
    left += state == "done" || state == "reverted" || state == "lost" || state == "skipped" ? 0 : 1;
  }

  const Duration turn = mean_turn(spec, nodes);
  const Duration age = rollout.create_time() == 0 ? Duration() : now - WallTime{rollout.create_time()};
  const int64_t full = full_pace(spec, all),
                last = std::min(left, pace_grows(spec, all) ? std::min(servers, 1L) : servers);
  int64_t pace = present_pace(rollout, all);
  Duration time{};
  for (left -= last; left > 0; time += turn) {
    const bool is_proven = rollout.pace() > 1 || age + time >= kProofTime + turn - Duration(spec.soak());
    const bool is_first = all == left + last && spec.canaries() > 0;
    left -= is_first ? std::min(pace, spec.canaries()) : pace;
    if (is_proven && !rollout.turning_back()) pace = std::min(2 * pace, full);
  }

  const int64_t pauses = rollout.turning_back() ? 0 : std::max<int64_t>(0, spec.waves_size() - 1 - rollout.wave());
  return time + last * turn + pauses * Duration(spec.wave_pause());
}

}  // namespace steppe::rollout
