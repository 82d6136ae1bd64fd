#pragma once

#include <string_view>

#include "agent/lib/filter/filter.h"

namespace steppe::consul {

// A filter with Consul's selectors. `Checks.Status == passing` holds if it does for any check, and an entry of the
// catalogue has its node's fields as its own.
Result<filter::Filter> make_filter(std::string_view text, const google::protobuf::Descriptor& type);

}  // namespace steppe::consul
