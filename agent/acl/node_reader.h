#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "agent/endpoint/identity.h"

namespace steppe::acl {

struct NodeToken {
  std::string id, secret;
};

// Of a token in the form that agent/endpoint/node_variable.h describes.
std::optional<NodeToken> read_node_token(std::string_view token);

// May read the cluster's GPU profiles, and nothing else.
std::shared_ptr<const endpoint::Identity> node_reader_identity();

}  // namespace steppe::acl
