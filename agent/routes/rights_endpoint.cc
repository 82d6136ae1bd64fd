#include "agent/routes/rights_endpoint.h"

#include "agent/schema/agent.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/tenancy.pb.h"
#include "init/json/writer.h"

namespace steppe::agent {
namespace {

using endpoint::Capability;
using endpoint::VariableAccess;

constexpr std::pair<VariableAccess, std::string_view> kVariableAccess[] = {{VariableAccess::kList, "list"},
                                                                           {VariableAccess::kRead, "read"},
                                                                           {VariableAccess::kWrite, "write"},
                                                                           {VariableAccess::kDestroy, "destroy"}};

io::Task<endpoint::Outcome<>> rights(const schema::VariableReadRequest& request, const endpoint::Call& call,
                                     schema::AgentReply& reply) {
  const endpoint::Identity& identity = call.identity();
  const std::string space = request.query().namespace_().empty() ? "default" : request.query().namespace_();
  json::Writer out(reply.mutable_body());
  const auto capabilities = [&](std::string_view key, const auto& held) {
    out.key(key);
    out.begin_array();
    for (unsigned i = 0; i < static_cast<unsigned>(Capability::kCount); ++i) {
      if (const auto capability = static_cast<Capability>(i); held(capability)) out.text(capability_name(capability));
    }
    out.end_array();
  };
  out.begin_object();
  capabilities("Capabilities", [&](Capability one) { return identity.allows(one, space); });
  capabilities("Anywhere", [&](Capability one) { return namespaced(one) && identity.allows_somewhere(one); });
  out.key("Variables");
  out.begin_array();
  for (const auto& [access, name] : kVariableAccess) {
    if (identity.allows_variable(access, space, request.variable_path())) out.text(name);
  }
  out.end_array();
  out.end_object();
  reply.set_content_type("application/json");
  co_return endpoint::Outcome<>();
}

}  // namespace

void serve_rights(io::Loop& loop, endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kACLRights>(loop, &rights);
}

}  // namespace steppe::agent
