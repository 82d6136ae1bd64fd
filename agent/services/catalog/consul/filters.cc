#include "agent/services/catalog/consul/filters.h"

#include <algorithm>

#include "agent/lib/filter/expression.h"
#include "agent/schema/consul.pb.h"
#include "init/base/text.h"

namespace steppe::consul {
namespace {

using filter::Expression;

void rewrite_selectors(const google::protobuf::Descriptor& type, Expression& expression) {
  for (Expression& part : expression.parts) rewrite_selectors(type, part);
  std::vector<std::string>& path = expression.path;
  if (path.empty()) return;

  static constexpr std::string_view kOfNode[] = {"ID", "Node", "Address", "Datacenter", "TaggedAddresses"};
  if (&type == schema::ConsulCatalogEntry::descriptor() && std::ranges::contains(kOfNode, path[0]))
    path.insert(path.begin(), "Place");

  if (path[0] != "Checks" || path.size() == 1 || parse_uint(path[1]).ok()) return;
  Expression any{.kind = Expression::Kind::kAny, .path = {"Checks"}, .name = "Check"};
  path[0] = any.name;
  any.parts.push_back(std::move(expression));
  expression = std::move(any);
}

}  // namespace

Result<filter::Filter> make_filter(std::string_view text, const google::protobuf::Descriptor& type) {
  STEPPE_TRY(Expression expression, filter::parse(text));
  rewrite_selectors(type, expression);
  return filter::Filter::make(expression, type);
}

}  // namespace steppe::consul
