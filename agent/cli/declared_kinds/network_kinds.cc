// Connect's names and intentions, addresses, and the ingress.
#include <algorithm>
#include <format>

#include "agent/cli/core/command.h"
#include "agent/cli/declared_kinds/api_kind.h"
#include "agent/cli/ingress/deployed_ingress.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::cli::declared::kinds {
namespace {

io::Task<Result<Rows>> fetch_connect_names(Session& session) {
  STEPPE_CO_TRY(const Json status, co_await fetch_json(session, "/v1/connect/status"));
  Rows rows;
  for (const auto& [service, owner] : entries_at(status, "Names")) {
    rows.push_back(json_with("Service", json_text(service)));
    slot(rows.back(), "Owner") = owner;
  }
  co_return rows;
}

constexpr ApiKind kConnectName{
    .name = "connect name",
    .stage = Stage::kAccess,
    .block = "connect_name",
    .named_by = "Service",
    .put = "/v1/connect/names",
    .fetch = fetch_connect_names,
    .needs = [](const Json& name) { return std::vector<Key>{{"namespace", "", at(name, "Owner").text()}}; },
};

Step check_connect(Session&, Change& change) {
  if (change.action == Action::kUpdate && !at(declaration(change.wanted), "Enabled").boolean()) {
    change.harms.push_back(schema::make_harm(
        schema::HarmKind::kTurnOffProtection, "bind-names",
        "Any namespace can then offer a Connect service of any name. To prevent that, set bind_names = true."));
  }
  co_return Result<>();
}

constexpr ApiKind kConnect{
    .name = "connect",
    .stage = Stage::kAccess,
    .block = "connect",
    .list = "/v1/connect/status",
    .put = "/v1/connect/names",
    .declaration_of = [](const Json& status) { return json_with("Enabled", at(status, "BindsNames")); },
    .check = check_connect,
};

constexpr ApiKind kIntention{
    .name = "intention",
    .stage = Stage::kAccess,
    .block = "intention",
    .named_by = "SourceName DestinationName",
    .list = "/v1/connect/intentions",
    .rows = "Intentions",
    .put = "/v1/connect/intentions",
    .remove = "/v1/connect/intentions?source={SourceName}&destination={DestinationName}",
};

// Never pruned: devices would lose their route to the servers.
constexpr ApiKind kPublicAddresses{
    .name = "public addresses",
    .stage = Stage::kSettings,
    .block = "public_addresses",
    .list = "/v1/cluster/ca",
    .rows = "Servers.Public",
    .put = "/v1/cluster/addresses",
    .declaration_of = [](const Json& addresses) { return json_with("Addresses", addresses); },
};

Json floating_address_of(const Json& row) {
  Json out = json_with("Address", at(row, "Address"));
  slot(out, "ForNamespace") = at(row, "Namespace");
  return out;
}

Step check_floating_address(Session&, Change& change) {
  if (change.action != Action::kUpdate) co_return Result<>();
  co_return Error(Code::kInvalid, "it belongs to another namespace: free it first by `steppe address remove`");
}

Step declare_floating_address(Session&, const Object& address, schema::FolderObject& out) {
  out.mutable_address()->set_address(address.name);
  out.mutable_address()->set_namespace_(at(declaration(&address), "ForNamespace").text());
  co_return Result<>();
}

constexpr ApiKind kFloatingAddress{
    .name = "floating address",
    .stage = Stage::kServices,
    .block = "floating_address",
    .named_by = "Address",
    .list = "/v1/addresses?namespace=*",
    .put = "/v1/addresses",
    .remove = "/v1/addresses/{Address}",
    .declaration_of = floating_address_of,
    .needs =
        [](const Json& address) { return std::vector<Key>{{"namespace", "", at(address, "ForNamespace").text()}}; },
    .check = check_floating_address,
    .declare = declare_floating_address,
};

// The defaults are left out, so that a folder follows the image of each release.
Json ingress_of(const ingress::JobSettings& settings) {
  const ingress::JobSettings defaults;
  Json out;
  for (const auto& [name, member] : ingress::kSettingKeys) {
    if (member == &ingress::JobSettings::rotate_root) continue;  // It acts once.
    if (settings.*member != defaults.*member) slot(out, name).set_text(settings.*member);
  }
  slot(out, "all_addresses").set_boolean(!settings.all_addresses.empty());
  return out;
}

Result<ingress::JobSettings> ingress_settings(const Json& value) {
  ingress::JobSettings settings;
  for (const auto& [name, given] : entries_at(value, ""))
    STEPPE_TRY_VOID(ingress::change_setting(settings, name, given.boolean() ? "on" : given.text()));
  return settings;
}

// One whose file its owner has changed is a job like any other.
io::Task<Result<Rows>> fetch_ingress(Session& session) {
  STEPPE_CO_TRY(const DeployedIngress deployed, co_await find_ingress(session.context));
  if (!deployed.is_shipped || deployed.job.stop()) co_return Rows();
  co_return Rows{ingress_of(deployed.settings)};
}

Result<> validate_ingress(Json& value) {
  STEPPE_TRY(const ingress::JobSettings settings, ingress_settings(value));
  STEPPE_TRY_VOID(ingress::job_text(settings));
  value = ingress_of(settings);
  return {};
}

// Only a preference, so the folder of a cluster that has lost this node still applies.
Step note_unknown_node(Session& session, Change& change) {
  const std::string& name = at(declaration(change.wanted), "node").text();
  if (name.empty()) co_return Result<>();

  STEPPE_CO_TRY(const Json nodes, co_await fetch_json(session, "/v1/nodes"));
  if (std::ranges::none_of(items_at(nodes, ""), [&](const Json& node) { return at(node, "Name").text() == name; }))
    change.notes.push_back(std::format("no node has the name \"{}\", so it may start on any", name));
  co_return Result<>();
}

Step add_harms_of_stop(Session& session, Change& change) {
  STEPPE_CO_TRY(const DeployedIngress deployed, co_await find_ingress(session.context));
  schema::JobPlanRequest request;
  *request.mutable_job() = deployed.job;
  request.mutable_job()->set_stop(true);

  schema::JobPlanReply plan;
  STEPPE_CO_TRY_VOID(co_await session.context.put_into(std::format("/v1/job/{}/plan", ingress::kJob),
                                                       in_space(std::string(ingress::kNamespace)), request, &plan));
  change.harms.assign(plan.harms().begin(), plan.harms().end());
  co_return Result<>();
}

Step check_pushed_image(Session& session, std::string image) {
  if (!image.starts_with("steppe.internal/")) co_return Result<>();

  const size_t name_end = image.find_first_of(":@"), reference = image.contains('@') ? image.find('@') : name_end;
  Json query = json_with("Repository", json_text(image.substr(0, name_end).substr(image.find('/') + 1)));
  slot(query, "Reference").set_text(reference == std::string::npos ? "latest" : image.substr(reference + 1));
  const char* route = "/v1/content/find?namespace=steppe&repository={Repository}&reference={Reference}";
  STEPPE_CO_TRY(const Json found, co_await fetch_json(session, route_of(route, query)));
  if (!found.list().items().empty()) co_return Result<>();
  co_return Error(Code::kNotFound, std::format("the namespace steppe lacks the image {}: push it first", image));
}

Step check_ingress(Session& session, Change& change) {
  if (change.action == Action::kUpdate) change.effects.emplace_back("restarts the task caddy");
  if (change.action == Action::kRemove) change.effects.emplace_back("stops serving HTTPS; the certificates stay");

  if (session.declared.contains({"job", std::string(ingress::kNamespace), std::string(ingress::kJob)})) {
    if (change.wanted != nullptr) co_return Error(Code::kInvalid, "the folder also has it as a job: keep one of them");
    change.kept_because = "the folder has it as a job";
  }
  if (change.action == Action::kRemove && change.kept_because.empty())
    (void)co_await add_harms_of_stop(session, change);  // A token that may not plan it cannot stop it either.
  if (change.wanted == nullptr || change.action == Action::kNone) co_return Result<>();

  (void)co_await note_unknown_node(session, change);  // The token need not read nodes.
  STEPPE_CO_TRY_VOID(co_await check_pushed_image(session, at(declaration(change.wanted), "image").text()));
  STEPPE_CO_TRY(const DeployedIngress deployed, co_await find_ingress(session.context));
  if (!deployed.exists || deployed.is_shipped) co_return Result<>();
  co_return Error(
      Code::kExists,
      "its job file has been changed: export it as a job, or drop the changes by `steppe ingress enable -replace`");
}

Step send_ingress(Session& session, const Change&, Json body) {
  STEPPE_CO_TRY(const ingress::JobSettings settings, ingress_settings(body));
  STEPPE_CO_TRY(std::string text, ingress::job_text(settings));
  STEPPE_CO_TRY_VOID(co_await submit_ingress(session.context, std::move(text), AddressIs::kNew));
  co_return Result<>();
}

io::Task<Result<std::string>> pending_ingress(Session& session, const Object&) {
  STEPPE_CO_TRY(const Json job, co_await fetch_json(session, "/v1/job/ingress?namespace=steppe"));
  STEPPE_CO_TRY(const Json allocations, co_await fetch_json(session, "/v1/job/ingress/allocations?namespace=steppe"));
  const int64_t version = at(job, "Version").integer();
  for (const Json& allocation : allocations.list().items()) {
    const bool is_proven = at(job, "Stable").boolean() || at(allocation, "DeploymentStatus.Healthy").boolean();
    if (is_proven && at(allocation, "JobVersion").integer() == version &&
        at(allocation, "ClientStatus").text() == "running")
      co_return "";
  }

  STEPPE_CO_TRY(const Json deployment, co_await fetch_json(session, "/v1/job/ingress/deployment?namespace=steppe"));
  if (at(deployment, "JobVersion").integer() == version && at(deployment, "Status").text() == "failed")
    co_return Error(Code::kInvalid, "its deployment has failed: see `steppe health -namespace steppe`");
  co_return "Caddy is not healthy yet";
}

constexpr ApiKind kIngress{
    .name = "ingress",
    .stage = Stage::kServices,
    .block = "ingress",
    .put = "/v1/jobs?namespace=steppe",
    .remove = "/v1/job/ingress?namespace=steppe",
    .fetch = fetch_ingress,
    .validate = validate_ingress,
    .check = check_ingress,
    .send = send_ingress,
    .pending = pending_ingress,
};

}  // namespace

// Turning `connect` on binds the names that are in use, so the declared ones come before it.
std::vector<Kind> network_kinds() {
  return {kind_of<kConnectName>(),     kind_of<kConnect>(),         kind_of<kIntention>(),
          kind_of<kPublicAddresses>(), kind_of<kFloatingAddress>(), kind_of<kIngress>()};
}

}  // namespace steppe::cli::declared::kinds
