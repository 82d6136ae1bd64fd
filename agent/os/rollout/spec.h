#pragma once

#include <cstdint>
#include <string_view>

#include "agent/schema/rollout.pb.h"
#include "init/base/clock.h"
#include "init/base/result.h"

// What an operator asks of a rollout. Pure.
namespace steppe::rollout {

// Fills in the defaults. max_unavailable stays empty if the pace is to grow (pace.h). kInvalid names the setting and what it takes.
Result<> complete_spec(schema::RolloutSpec& spec);
// Does the same for a profile, which need not name an image.
Result<> complete_limits(schema::RolloutSpec& spec);

// "3", or "10%" of `all`, rounded down and one at least. Requires an amount of a completed spec.
int64_t amount_of(std::string_view amount, int64_t all);

// Whether nodes may begin their turn at this time. Requires a completed spec.
bool window_is_open(const schema::RolloutSpec& spec, WallTime now);

}  // namespace steppe::rollout
