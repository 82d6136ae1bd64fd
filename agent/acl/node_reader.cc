#include "agent/acl/node_reader.h"

#include "agent/endpoint/node_variable.h"

namespace steppe::acl {
namespace {

class NodeReader final : public endpoint::Identity {
 public:
  std::string_view name() const override { return "node"; }
  bool allows(endpoint::Capability, std::string_view) const override { return false; }
  bool allows_somewhere(endpoint::Capability) const override { return false; }
  bool allows_variable(endpoint::VariableAccess access, std::string_view space, std::string_view path) const override {
    return access == endpoint::VariableAccess::kRead && space == endpoint::kGpuProfilesSpace &&
           path == endpoint::kGpuProfilesPath;
  }
};

}  // namespace

std::optional<NodeToken> read_node_token(std::string_view token) {
  if (!token.starts_with(endpoint::kNodeTokenPrefix)) return std::nullopt;
  token.remove_prefix(endpoint::kNodeTokenPrefix.size());
  const size_t slash = token.find('/');
  if (slash == std::string_view::npos || slash + 1 == token.size()) return std::nullopt;
  return NodeToken{std::string(token.substr(0, slash)), std::string(token.substr(slash + 1))};
}

std::shared_ptr<const endpoint::Identity> node_reader_identity() { return std::make_shared<NodeReader>(); }

}  // namespace steppe::acl
