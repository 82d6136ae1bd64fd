// `namespace`, and the services that tasks register with Nomad itself.
#include <algorithm>
#include <format>
#include <map>

#include "agent/cli/core/name_columns.h"
#include "agent/cli/core/show.h"
#include "agent/cli/core/spec_file.h"
#include "agent/cli/tenancy/commands.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/schema/services.pb.h"
#include "init/io/path_file.h"
#include "init/json/writer.h"

namespace steppe::cli {

namespace {

std::string space_table(gotemplate::List spaces) {
  if (spaces.empty()) return "No namespaces found";
  std::ranges::sort(spaces, {}, [](const gotemplate::Value& one) { return text_in(one, "Name"); });
  std::vector<Row> rows{{"Name", "Description"}};
  for (const gotemplate::Value& one : spaces) rows.push_back({text_in(one, "Name"), text_in(one, "Description")});
  return table(rows);
}

// Of a prefix that several names have. The message lists them.
constexpr Code kAmbiguous = Code::kExists;

// The one of that name, or whose name begins so.
io::Task<Result<gotemplate::Value>> find_space(Context& context, std::string prefix) {
  http::Query query;
  query.add("prefix", prefix);
  STEPPE_CO_TRY(const gotemplate::Value found,
                co_await get_data(context, "/v1/namespaces", std::move(query), "[*Namespace"));
  const gotemplate::List spaces = found.list() == nullptr ? gotemplate::List() : *found.list();
  for (const gotemplate::Value& one : spaces) {
    if (spaces.size() == 1 || text_in(one, "Name") == prefix) co_return one;
  }
  if (spaces.empty()) co_return Error(Code::kNotFound, std::format("Namespace \"{}\" matched no namespaces", prefix));
  co_return Error(kAmbiguous, "Prefix matched multiple namespaces\n\n" + space_table(spaces));
}

std::string show_space(const gotemplate::Value& space, const Ui& ui) {
  const gotemplate::Value& may = field(space, "Capabilities");
  const auto enabled = [&](std::string_view name) {
    const std::string list = joined_in(may, name);
    return list.empty() ? "*" : list;
  };
  std::string out = key_values({{"Name", text_in(space, "Name")},
                                {"Description", text_in(space, "Description")},
                                {"Quota", text_in(space, "Quota")},
                                {"Enabled Drivers", enabled("EnabledTaskDrivers")},
                                {"Disabled Drivers", joined_in(may, "DisabledTaskDrivers")},
                                {"Enabled Network Modes", enabled("EnabledNetworkModes")},
                                {"Disabled Network Modes", joined_in(may, "DisabledNetworkModes")}});
  std::vector<Row> meta;
  for (const auto& [key, value] : map_in(space, "Meta")) meta.push_back({key, text_in(field(space, "Meta"), key)});
  if (!meta.empty()) out += "\n\n" + ui.bold("Metadata") + "\n" + key_values(meta);
  for (const auto& [name, title] : {std::pair{"NodePoolConfiguration", "Node Pool Configuration"},
                                    {"VaultConfiguration", "Vault Configuration"},
                                    {"ConsulConfiguration", "Consul Configuration"}}) {
    const gotemplate::Value& config = field(space, name);
    if (config.is_nil()) continue;
    std::vector<Row> rows{{"Default", text_in(config, "Default")}};
    for (const char* list : {"Allowed", "Denied"}) {
      if (!list_in(config, list).empty()) rows.push_back({list, joined_in(config, list, ", ")});
    }
    out += "\n\n" + ui.bold(title) + "\n" + key_values(rows);
  }
  return out;
}

// The namespace as it is, with what the flags say.
io::Task<Result<std::string>> changed_space(Context& context, const Flags& flags, std::string name) {
  const Result<http::Response> now =
      co_await context.exchange("GET", "/v1/namespace/" + http::percent_encode(name), {});
  if (!now.ok()) co_return now.error();
  if (now->status != 200 && now->status != 404) co_return refusal(*now);
  STEPPE_CO_TRY(const gotemplate::Value space,
                read_api_data(now->status == 200 ? now->body : "{}", "Namespace", DataUse::kJson));
  gotemplate::Record record = *space.record();
  for (auto& [key, value] : record.fields) {
    if (key == "Name") value = name;
    if (key == "Description" && flags.given("description")) value = flags.text("description");
    if (key == "Quota" && flags.given("quota")) value = flags.text("quota");
  }
  co_return data_json(record);
}

}  // namespace

io::Task<int> namespace_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const Result<gotemplate::Value> found = co_await get_data(context, "/v1/namespaces", {}, "[*Namespace");
  if (!found.ok()) co_return fail(context, "retrieving namespaces", found.error());
  if (flags.on("json")) co_return print_value(context, *found);
  context.ui().line(space_table(found->list() == nullptr ? gotemplate::List() : *found->list()));
  co_return 0;
}

io::Task<int> namespace_status(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <namespace>");
  const Result<gotemplate::Value> space = co_await find_space(context, flags.words()[0]);
  if (!space.ok() && space.error().code() == kAmbiguous) co_return usage(context, space.error().message());
  if (!space.ok()) co_return fail(context, "retrieving namespaces", space.error());
  if (flags.on("json")) co_return print_value(context, *space);
  context.ui().line(show_space(*space, context.ui()));
  co_return 0;
}

io::Task<int> namespace_inspect(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <namespace>");
  const Result<gotemplate::Value> space = co_await find_space(context, flags.words()[0]);
  if (!space.ok() && space.error().code() == kAmbiguous) co_return usage(context, space.error().message());
  if (!space.ok()) co_return fail(context, "retrieving namespaces", space.error());
  co_return print_value(context, *space);
}

io::Task<int> namespace_apply(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <input>");
  const std::string& input = flags.words()[0];
  const bool file = input == "-" || io::kind_of_path(input) == io::PathKind::kFile;
  if (file && (flags.given("quota") || flags.given("description")))
    context.ui().warn("Flags are ignored when a file is specified!");
  Result<std::string> body = Error(Code::kInvalid, "");
  if (file) body = read_spec({input, "Namespace", flags.on("json")});
  else body = co_await changed_space(context, flags, input);
  if (!body.ok()) co_return fail(context, file ? "parsing the specification" : "looking up namespace", body.error());
  const Result<gotemplate::Value> space = read_api_data(*body, "Namespace", DataUse::kJson);
  const std::string name = space.ok() ? text_in(*space, "Name") : "";
  if (name.empty()) co_return usage(context, "Namespace name required");
  const Result<http::Response> done = co_await context.request("PUT", "/v1/namespace", {}, *body);
  if (!done.ok()) co_return fail(context, "applying namespace", done.error());
  context.ui().line(std::format("Successfully applied namespace \"{}\"!", name));
  co_return 0;
}

io::Task<int> namespace_delete(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <namespace>");
  const std::string& name = flags.words()[0];
  const Result<http::Response> done =
      co_await context.request("DELETE", "/v1/namespace/" + http::percent_encode(name), {});
  if (!done.ok()) co_return fail(context, "deleting namespace", done.error());
  context.ui().line(std::format("Successfully deleted namespace \"{}\"!", name));

  // Servers without backups have no such route.
  schema::BackupStatusReply backups;
  (void)co_await context.get_into("/v1/operator/backup", {}, &backups);
  for (const schema::BackupRepository& row : backups.repositories()) {
    if (row.namespace_() != name || !row.has_latest()) continue;
    context.ui().warn(
        printable(std::format("The backups in {} stay. Only a management token can restore them", row.path())));
  }
  co_return 0;
}

namespace {

struct ServiceName {
  std::string space, name, tags;
  auto operator<=>(const ServiceName&) const = default;
};

std::vector<ServiceName> services_in(const gotemplate::Value& answer) {
  std::vector<ServiceName> names;
  for (const gotemplate::Value& space : answer.list() == nullptr ? gotemplate::List() : *answer.list()) {
    for (const gotemplate::Value& one : list_in(space, "Services"))
      names.push_back({text_in(space, "Namespace"), text_in(one, "ServiceName"), joined_in(one, "Tags")});
  }
  std::ranges::sort(names);
  return names;
}

std::string service_table(const std::vector<ServiceName>& names, bool with_space) {
  std::vector<Row> rows{{"Service Name", "Tags"}};
  if (with_space) rows[0].insert(rows[0].begin() + 1, "Namespace");
  for (const ServiceName& one : names) {
    rows.push_back({one.name, std::format("[{}]", one.tags)});
    if (with_space) rows.back().insert(rows.back().begin() + 1, one.space);
  }
  return table(rows);
}

// People see the services of both providers. Programs, which ask for JSON, see what Nomad would show them.
http::Query of_provider(const Flags& flags, http::Query query = {}) {
  if (flags.given("provider")) query.add("provider", flags.text("provider"));
  else if (!flags.on("json")) query.add("provider", "all");
  return query;
}

io::Task<Result<ServiceName>> find_service(Context& context, std::string prefix, http::Query query) {
  query.add("prefix", prefix);
  STEPPE_CO_TRY(const gotemplate::Value answer,
                co_await get_data(context, "/v1/services", std::move(query), "[*ServiceRegistrationListStub"));
  std::vector<ServiceName> names = services_in(answer);
  std::erase_if(names, [&](const ServiceName& one) { return !one.name.starts_with(prefix); });
  const auto exact = std::ranges::count(names, prefix, &ServiceName::name);
  if (exact == 1) co_return *std::ranges::find(names, prefix, &ServiceName::name);
  if (names.empty())
    co_return Error(Code::kNotFound, std::format("No service registrations with prefix \"{}\" found", prefix));
  if (names.size() == 1) co_return names[0];
  co_return Error(kAmbiguous,
                  "Prefix matched multiple services\n\n" + service_table(names, context.options().space == "*"));
}

std::string address_of(const gotemplate::Value& service) {
  std::string host = text_in(service, "Address");
  const int64_t port = number_in(service, "Port");
  if (port == 0) return host;
  return host.contains(':') ? std::format("[{}]:{}", host, port) : std::format("{}:{}", host, port);
}

// By the instances' ids. Empty where the output must be Nomad's, or the servers do not tell.
io::Task<std::map<std::string, std::string>> instance_health(Context& context, std::string path, http::Query query) {
  schema::ServiceRegistrationsReply reply;
  query.add("health", "true");
  if (context.program() != "nomad")
    (void)co_await context.get_into(std::move(path), std::move(query), &reply, "Services");

  std::map<std::string, std::string> out;
  for (const schema::ServiceRegistration& one : reply.services()) {
    if (!one.status().empty()) out[one.id()] = one.status();
  }
  co_return out;
}

std::string show_registration(const gotemplate::Value& one, const std::string& health) {
  std::vector<Row> rows;
  for (const auto& [title, name] : {std::pair{"ID", "ID"},
                                    {"Service Name", "ServiceName"},
                                    {"Namespace", "Namespace"},
                                    {"Job ID", "JobID"},
                                    {"Alloc ID", "AllocID"},
                                    {"Node ID", "NodeID"},
                                    {"Datacenter", "Datacenter"}}) {
    rows.push_back({title, text_in(one, name)});
  }
  rows.push_back({"Address", address_of(one)});
  rows.push_back({"Tags", std::format("[{}]", joined_in(one, "Tags"))});
  if (!health.empty()) rows.push_back({"Health", health});
  return key_values(rows) + "\n";
}

}  // namespace

io::Task<int> service_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const Result<gotemplate::Value> answer =
      co_await get_data(context, "/v1/services", of_provider(flags), "[*ServiceRegistrationListStub");
  if (!answer.ok()) co_return fail(context, "listing service registrations", answer.error());
  const std::vector<ServiceName> names = services_in(*answer);
  // Nomad's command prints this sentence also with -json.
  if (flags.on("json") && (!names.empty() || context.program() != "nomad")) co_return print_value(context, *answer);
  if (names.empty()) context.ui().line("No service registrations found");
  else context.ui().line(service_table(names, context.options().space == "*"));
  co_return 0;
}

io::Task<int> service_info(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <service_name>");
  const Result<ServiceName> name = co_await find_service(context, flags.words()[0], of_provider(flags));
  if (!name.ok() && name.error().code() == kAmbiguous) co_return usage(context, name.error().message());
  if (!name.ok()) co_return fail(context, "listing service registrations", name.error());
  http::Query query = of_provider(flags, in_space(name->space));
  for (const auto& [flag, parameter] :
       {std::pair{"filter", "filter"}, {"per-page", "per_page"}, {"page-token", "next_token"}}) {
    if (flags.given(flag)) query.add(parameter, flags.text(flag));
  }
  const std::string path = "/v1/service/" + http::percent_encode(name->name);
  const Result<gotemplate::Value> found = co_await get_data(context, path, query, "[*ServiceRegistration");
  if (!found.ok()) co_return fail(context, "listing service registrations", found.error());
  gotemplate::List services = found->list() == nullptr ? gotemplate::List() : *found->list();
  if (services.empty()) context.ui().line("No service registrations found");
  if (services.empty()) co_return 0;
  if (flags.on("json")) co_return print_value(context, *found);
  std::ranges::stable_sort(services, {}, [](const gotemplate::Value& one) { return text_in(one, "JobID"); });
  std::vector<Row> rows{{"Job ID", "Address", "Tags", "Node ID", "Alloc ID"}};
  const std::map<std::string, std::string> health = co_await instance_health(context, path, std::move(query));
  if (!health.empty()) rows.back().emplace_back("Health");

  for (const gotemplate::Value& one : services) {
    const auto known = health.find(text_in(one, "ID"));
    const std::string status = known == health.end() ? "" : known->second;
    if (flags.on("verbose")) context.ui().line(show_registration(one, status));
    rows.push_back({text_in(one, "JobID"), address_of(one), std::format("[{}]", joined_in(one, "Tags")),
                    short_id(text_in(one, "NodeID"), false), short_id(text_in(one, "AllocID"), false)});
    if (!health.empty()) rows.back().push_back(status);
  }
  if (!flags.on("verbose") && context.next_token().empty() && shows_names_after_state(context))
    co_await add_node_names(context, services, rows);
  if (!flags.on("verbose")) context.ui().line(table(rows));
  tell_next_page(context);
  co_return 0;
}

io::Task<int> service_delete(Context& context, const Flags& flags) {
  if (flags.words().size() != 2)
    co_return misused(context, "This command takes two arguments: <service_name> and <service_id>");
  const std::string path =
      std::format("/v1/service/{}/{}", http::percent_encode(flags.words()[0]), http::percent_encode(flags.words()[1]));
  const Result<http::Response> done = co_await context.request("DELETE", path, {});
  if (!done.ok()) co_return fail(context, "deleting service registration", done.error());
  context.ui().line("Successfully deleted service registration");
  co_return 0;
}

}  // namespace steppe::cli
