#include "agent/server/core/led.h"

#include <algorithm>

namespace steppe::server {
namespace {

// As long as Nomad's servers hold a call.
constexpr Duration kHold = std::chrono::seconds(5);

}  // namespace

io::Task<endpoint::Outcome<>> wait_to_lead(Core& core, io::Deadline deadline) {
  deadline.at = std::min(deadline.at, core.loop.now() + kHold);
  while (!core.leader) {
    Result<> waited = co_await core.leads.wait(deadline);
    if (!waited.ok()) co_return endpoint::no_cluster_leader();
  }
  co_return endpoint::Outcome<>();
}

bool looked(const endpoint::Outcome<>& answer) {
  if (answer.ok()) return true;
  switch (answer.error().code()) {
    case Code::kNotHere:
    case Code::kUncertain:
    case Code::kUnavailable:
    case Code::kTimeout:
    case Code::kCancelled: return false;
    default: return true;
  }
}

}  // namespace steppe::server
