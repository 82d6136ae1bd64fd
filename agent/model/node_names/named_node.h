#pragma once

#include <string_view>

#include "agent/schema/alloc.pb.h"

namespace steppe::model {

// `node` is the value of -node: a name, or the start of an id.
inline bool is_on_named_node(const schema::AllocListStub& alloc, std::string_view node) {
  constexpr size_t kShortId = 8;
  return alloc.node_name() == node || (node.size() >= kShortId && alloc.node_id().starts_with(node));
}

}  // namespace steppe::model
