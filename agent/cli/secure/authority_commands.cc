#include <format>

#include "agent/cli/core/saved_contexts.h"
#include "agent/cli/secure/commands.h"
#include "init/base/text.h"
#include "init/machine/join_token.h"

namespace steppe::cli {
namespace {

io::Task<Result<schema::ClusterAuthority>> fetch_authority(Context& context) {
  schema::ClusterAuthorityReply reply;
  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/cluster/ca", {}, &reply));
  if (!reply.has_authority())
    co_return Error(Code::kNotFound, "this cluster issues no certificates: `steppe cluster adopt` turns that on");
  co_return reply.authority();
}

}  // namespace

Step cluster_token_create(Context& context, const Flags& flags) {
  schema::JoinTokenRequest request;
  request.set_role(flags.text("role", machine::kClientRole));
  request.set_ttl(flags.text("ttl"));
  request.set_description(flags.text("description"));
  request.set_node_pool(flags.text("node-pool"));
  request.set_name(flags.text("name"));
  request.set_edge(flags.on("edge"));
  STEPPE_CO_TRY(const int64_t uses, flags.number("uses", 0));
  if (flags.given("uses") && uses < 1) co_return Error(Code::kInvalid, "-uses: expected a number from 1 up");
  request.set_max_uses(uses);
  for (const std::string& address : flags.list("server")) request.add_addresses(address);

  schema::JoinTokenReply reply;
  STEPPE_CO_TRY_VOID(co_await context.put_into("/v1/cluster/tokens", {}, request, &reply));

  if (flags.on("json")) print_json(context, reply);
  else context.ui().line(reply.token());
  co_return Result<>();
}

Step cluster_token_list(Context& context, const Flags& flags) {
  schema::JoinTokenListReply reply;
  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/cluster/tokens", {}, &reply, "Tokens"));

  std::vector<Row> rows{{"ID", "Role", "Expires", "Node Pool", "Uses", "Name", "Description"}};
  for (const schema::JoinTokenRecord& token : reply.tokens()) {
    const std::string end = token.expires() <= context.now_ns() ? "expired" : date(token.expires());
    const std::string uses = token.max_uses() == 0 ? "any" : std::format("{} of {}", token.uses(), token.max_uses());
    rows.push_back({token.id(), token.role() + (token.edge() ? " (edge)" : ""), token.expires() == 0 ? "never" : end,
                    token.node_pool(), uses, token.name(), token.description()});
  }

  if (flags.on("json")) print_json(context, reply, "tokens");
  else context.ui().line(rows.size() == 1 ? "No join tokens" : table(rows));
  co_return Result<>();
}

Step cluster_token_revoke(Context& context, const Flags& flags) {
  std::string id = flags.words()[0];
  if (machine::is_join_token(id)) {
    STEPPE_CO_TRY(const auto token, machine::JoinToken::parse(id));
    id = token.id;
  }

  STEPPE_CO_TRY_VOID(co_await context.request("DELETE", "/v1/cluster/token/" + http::percent_encode(id), {}));
  context.ui().line(std::format("Join token {} is revoked", id));
  co_return Result<>();
}

Step cluster_member_list(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(const schema::ClusterAuthority authority, co_await fetch_authority(context));
  schema::ClusterMemberListReply reply;
  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/cluster/members", {}, &reply, "Members"));

  std::vector<Row> rows;
  for (const schema::ClusterMember& member : reply.members()) {
    const bool current = member.generation() >= authority.generation();
    rows.push_back({member.name(), member.role(), date(member.expires()), current ? "current" : "former",
                    member.node_pool(), member.ineligible() ? "ineligible" : "eligible", member.id(),
                    member.serial_number(), join({member.macs().begin(), member.macs().end()}, ",")});
  }
  std::ranges::sort(rows);
  rows.insert(rows.begin(), {"Name", "Role", "Certificate Expires", "Authority", "Node Pool", "Eligibility", "ID",
                             "Serial Number", "MAC Addresses"});

  if (flags.on("json")) print_json(context, reply, "members");
  else context.ui().line(table(rows));
  co_return Result<>();
}

Step cluster_ca_show(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(const schema::ClusterAuthority authority, co_await fetch_authority(context));
  if (flags.on("json")) print_json(context, authority);
  else context.ui().document(authority.certificate());
  co_return Result<>();
}

Step cluster_ca_rotate(Context& context, const Flags& flags) {
  schema::ClusterChangeRequest request;
  request.set_certificate_ttl(flags.text("certificate-ttl"));
  STEPPE_CO_TRY_VOID(co_await context.put_into("/v1/cluster/ca/rotate", {}, request, nullptr));

  context.ui().line(
      std::format("The authority has a new key, and the agents are renewing their certificates.\n"
                  "`{} cluster ca retire` then ends the trust in the old key.",
                  context.program()));
  co_return Result<>();
}

Step cluster_ca_retire(Context& context, const Flags& flags) {
  schema::ClusterChangeRequest request;
  request.set_force(flags.on("force"));
  STEPPE_CO_TRY_VOID(co_await context.put_into("/v1/cluster/ca/retire", {}, request, nullptr));
  context.ui().line("The agents now trust only the newest key.");

  STEPPE_CO_TRY(const schema::SavedContext used, context_for(context.environment(), context.options().address));
  if (used.authority().empty()) co_return Result<>();

  STEPPE_CO_TRY(const schema::ClusterAuthority authority, co_await fetch_authority(context));
  STEPPE_CO_TRY(schema::SavedContexts contexts, read_contexts(context.environment()));
  STEPPE_CO_TRY(schema::SavedContext * saved, find_context(contexts, used.name()));
  // The context may lead to a proxy that has a certificate of its own.
  if (std::ranges::contains(authority.former(), used.authority(), &schema::ClusterFormerRoot::certificate))
    saved->set_authority(authority.certificate());
  co_return write_contexts(context.environment(), std::move(contexts));
}

}  // namespace steppe::cli
