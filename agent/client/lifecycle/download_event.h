#pragma once

#include <cstdint>
#include <string_view>

#include "agent/client/lifecycle/task_event.h"

namespace steppe::client::event {

// Says how far a download has come. `subject` is "Artifact download" or "Image pull". A `total` of 0 is not known.
TaskEvent download_progress(std::string_view subject, uint64_t arrived, uint64_t total);

}  // namespace steppe::client::event
