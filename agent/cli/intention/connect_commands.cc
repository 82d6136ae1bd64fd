#include "agent/cli/intention/connect_commands.h"

#include <format>
#include <map>

#include "agent/cli/core/shared_flags.h"
#include "agent/cli/core/show.h"
#include "agent/schema/codec.h"
#include "agent/schema/connect.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

std::string to_the_second(int64_t unix_ns) { return format_rfc3339({unix_ns - unix_ns % 1'000'000'000}); }

void show_authority(Context& context, const schema::ConnectStatusReply& status) {
  if (!status.has_authority()) return context.ui().line("No authority yet: the first Connect service creates it");

  const schema::ConnectAuthority& authority = status.authority();
  context.ui().line("Trust domain: " + authority.trust_domain());
  context.ui().line("Last rotation: " +
                    (authority.rotated_ns() == 0 ? "never" : to_the_second(authority.rotated_ns())));
  for (const schema::ConnectFormerRoot& former : authority.former())
    context.ui().line("A former root is trusted until " + to_the_second(former.trusted_until_ns()));
}

io::Task<int> connect_status(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);

  schema::ConnectStatusReply status;
  const Result<> got = co_await context.get_into("/v1/connect/status", {}, &status);
  if (!got.ok()) co_return fail(context, "reading Connect's status", got.error());
  if (flags.on("json")) co_return print_json(context, status);

  show_authority(context, status);
  context.ui().line(std::format("Binding of names to namespaces: {}", status.binds_names() ? "on" : "off"));
  if (status.names().empty()) co_return 0;

  std::vector<Row> rows{{"Service", "Namespace"}};
  for (const auto& [name, space] : std::map<std::string, std::string>(status.names().begin(), status.names().end()))
    rows.push_back({name, space});
  context.ui().line("\n" + table(rows));
  co_return 0;
}

struct ConnectChange {
  std::string path, body, success;
};

io::Task<int> send_change(Context& context, ConnectChange change) {
  const Result<http::Response> done = co_await context.request("PUT", change.path, {}, change.body);
  if (!done.ok()) co_return fail(context, "changing Connect's settings", done.error());

  context.ui().line(change.success);
  co_return 0;
}

io::Task<int> send_plain_change(Context& context, const Flags& flags, ConnectChange change) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  co_return co_await send_change(context, std::move(change));
}

constexpr const char* kAuthorityPath = "/v1/connect/ca";
constexpr const char* kNamesPath = "/v1/connect/names";

io::Task<int> connect_ca_rotate(Context& context, const Flags& flags) {
  return send_plain_change(
      context, flags,
      {kAuthorityPath, R"({"Action":"rotate"})",
       "The authority is rotated, and sidecars renew their certificates. The former root is trusted for 72 hours"});
}

io::Task<int> connect_ca_retire(Context& context, const Flags& flags) {
  return send_plain_change(context, flags,
                           {kAuthorityPath, R"({"Action":"retire"})", "Only the active root is trusted now"});
}

io::Task<int> connect_name_enable(Context& context, const Flags& flags) {
  return send_plain_change(context, flags, {kNamesPath, R"({"Enabled":true})", "Names are bound to namespaces"});
}

io::Task<int> connect_name_disable(Context& context, const Flags& flags) {
  return send_plain_change(context, flags, {kNamesPath, R"({"Enabled":false})", "Any namespace can use any name"});
}

ConnectChange binding(const std::string& service, const std::string& owner) {
  schema::ConnectBindRequest request;
  request.set_service(service);
  request.set_owner(owner);
  return {kNamesPath, schema::write_json(request),
          owner.empty()
              ? std::format("The name \"{}\" is free", service)
              : std::format("The name \"{}\" belongs to the namespace \"{}\" while binding is on", service, owner)};
}

io::Task<int> connect_name_bind(Context& context, const Flags& flags) {
  if (flags.words().size() != 2 || flags.words()[1].empty())
    co_return misused(context, "This command takes two arguments: <service> <namespace>");
  co_return co_await send_change(context, binding(flags.words()[0], flags.words()[1]));
}

io::Task<int> connect_name_unbind(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <service>");
  co_return co_await send_change(context, binding(flags.words()[0], ""));
}

}  // namespace

void add_connect_commands(std::vector<Command>& all) {
  add_rows(all,
           {
               {"connect", "", "Connect: its certificate authority, and who owns a service's name"},
               {"connect ca", "", "the certificate authority"},
               {"connect ca retire",
                "",
                "stop trusting former roots before their certificates expire",
                {},
                connect_ca_retire},
               {"connect ca rotate", "", "replace the root and its key, without a failed call", {}, connect_ca_rotate},
               {"connect name", "", "bindings of service names to namespaces"},
               {"connect name bind", "<service> <namespace>", "give a name to a namespace", {}, connect_name_bind},
               {"connect name disable", "", "let any namespace use any name", {}, connect_name_disable},
               {"connect name enable", "", "give a name's certificate to one namespace only", {}, connect_name_enable},
               {"connect name unbind",
                "<service>",
                "free a name for the next namespace that uses it",
                {},
                connect_name_unbind},
               {"connect status", "", "show the authority and the bindings", {kJson, kTemplate}, connect_status},
           });
}

}  // namespace steppe::cli
