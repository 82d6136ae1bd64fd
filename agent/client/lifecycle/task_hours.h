#pragma once

#include <string>

#include "init/base/clock.h"
#include "init/base/result.h"

namespace steppe::schema {
class Allocation;
}

// What the job says about the times at which an allocation's tasks run.
namespace steppe::client {

bool has_hours(const schema::Allocation& alloc);
bool has_hours(const schema::Allocation& alloc, const std::string& task);

struct DueState {
  bool runs = true;
  std::string reason;  // for the task's event
};
// kInvalid if this node lacks the schedule's time zone.
Result<DueState> due_state(const schema::Allocation& alloc, const std::string& task, WallTime now);

}  // namespace steppe::client
