// `operator root|gossip keyring`, `operator snapshot`, `node config|identity`, `ui`, and what only Nomad Enterprise answers.
#include <algorithm>
#include <format>

#include "agent/cli/core/show.h"
#include "agent/cli/operator/commands.h"
#include "init/base/bytes.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::cli {

namespace {

std::string key_table(const gotemplate::List& keys, bool verbose) {
  std::vector<Row> rows{{"Key", "State", "Create Time", "Publish Time"}};
  for (const gotemplate::Value& key : keys) {
    rows.push_back({short_id(text_in(key, "KeyID"), verbose), text_in(key, "State"), date(number_in(key, "CreateTime")),
                    date(number_in(key, "PublishTime"))});
  }
  return table(rows);
}

int keyring_error(Context& context, const Error& error) { return usage(context, "error: " + error.message()); }

}  // namespace

io::Task<int> root_keyring_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const Result<gotemplate::Value> keys = co_await get_data(context, "/v1/operator/keyring/keys", {}, "");
  if (!keys.ok()) co_return keyring_error(context, keys.error());
  if (flags.on("json")) co_return print_value(context, *keys);
  context.ui().line(key_table(keys->list() == nullptr ? gotemplate::List() : *keys->list(), flags.on("verbose")));
  co_return 0;
}

io::Task<int> root_keyring_rotate(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  if (flags.on("now") == flags.given("prepublish")) {
    co_return usage(
        context,
        "One of \"-now\" and \"-prepublish\" must be used: -now for a key that leaked, -prepublish with the "
        "time that others need to learn the new one");
  }
  http::Query query;
  if (flags.on("full")) query.add("full", "true");
  if (flags.given("prepublish")) {
    const Result<Duration> wait = parse_duration(flags.text("prepublish"));
    if (!wait.ok()) co_return fail(context, "parsing -prepublish", wait.error());
    query.add("publish_time", std::to_string(context.now_ns() + wait->count()));
  }
  const Result<http::Response> done = co_await context.request("PUT", "/v1/operator/keyring/rotate", std::move(query));
  if (!done.ok()) co_return keyring_error(context, done.error());
  const Result<gotemplate::Value> answer = read_api_data(done->body, "", DataUse::kJson);
  if (!answer.ok()) co_return keyring_error(context, answer.error());
  context.ui().line(key_table({field(*answer, "Key")}, flags.on("verbose")));
  co_return 0;
}

io::Task<int> root_keyring_remove(Context& context, const Flags& flags) {
  if (flags.words().size() != 1 || flags.words()[0].empty())
    co_return misused(context, "This command requires one argument: <key ID>");
  const std::string wanted = lower(flags.words()[0]);
  const Result<gotemplate::Value> keys = co_await get_data(context, "/v1/operator/keyring/keys", {}, "");
  if (!keys.ok()) co_return keyring_error(context, keys.error());
  gotemplate::List found = keys->list() == nullptr ? gotemplate::List() : *keys->list();
  std::erase_if(found, [&](const gotemplate::Value& key) { return !text_in(key, "KeyID").starts_with(wanted); });
  if (found.empty())
    co_return usage(context, std::format("No encryption key(s) with prefix or ID \"{}\" found", wanted));
  if (found.size() > 1) co_return usage(context, "Prefix matched multiple keys\n\n" + key_table(found, true));
  http::Query query;
  query.add("force", show_flag(flags.on("force")));
  const std::string id = text_in(found[0], "KeyID");
  const Result<http::Response> done =
      co_await context.request("DELETE", "/v1/operator/keyring/key/" + id, std::move(query));
  if (!done.ok()) co_return keyring_error(context, done.error());
  context.ui().line(std::format("Removed encryption key {}", id));
  co_return 0;
}

io::Task<int> gossip_keyring_generate(Context& context, const Flags&) {
  std::string key(32, '\0');
  context.rng().fill(std::as_writable_bytes(std::span(key)));
  context.ui().line(base64(as_bytes(key)));
  co_return 0;
}

io::Task<int> gossip_keyring_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  if (!flags.on("json")) context.ui().line("Gathering installed encryption keys...");
  const Result<gotemplate::Value> answer = co_await get_data(context, "/v1/agent/keyring/list", {}, "");
  if (!answer.ok()) co_return keyring_error(context, answer.error());
  if (flags.on("json")) co_return print_value(context, *answer);
  std::vector<Row> rows{{"Key"}};
  for (const auto& [key, count] : map_in(*answer, "Keys")) rows.push_back({key});
  context.ui().line(table(rows));
  const auto servers = number_in(*answer, "NumNodes");
  for (const auto& [key, count] : map_in(*answer, "Keys")) {
    if (const auto have = number_in(field(*answer, "Keys"), key); have < servers)
      context.ui().warn(std::format("{} is known to {} of {} servers", key, have, servers));
  }
  for (const auto& [server, why] : map_in(*answer, "Messages"))
    context.ui().warn(std::format("{}: {}", server, text_in(field(*answer, "Messages"), server)));
  co_return 0;
}

namespace {

io::Task<int> change_gossip_key(Context& context, const Flags& flags, std::string verb, std::string_view doing) {
  if (flags.words().size() != 1) co_return misused(context, "This command requires one argument: <key>");
  context.ui().line(doing);
  std::string body;
  json::Writer writer(&body);
  writer.begin_object();
  writer.key("Key");
  writer.text(flags.words()[0]);
  writer.end_object();
  const Result<http::Response> done = co_await context.request("PUT", "/v1/agent/keyring/" + verb, {}, std::move(body));
  co_return done.ok() ? 0 : keyring_error(context, done.error());
}

}  // namespace

io::Task<int> gossip_keyring_install(Context& context, const Flags& flags) {
  return change_gossip_key(context, flags, "install", "Installing new gossip encryption key...");
}
io::Task<int> gossip_keyring_use(Context& context, const Flags& flags) {
  return change_gossip_key(context, flags, "use", "Changing primary gossip encryption key...");
}
io::Task<int> gossip_keyring_remove(Context& context, const Flags& flags) {
  return change_gossip_key(context, flags, "remove", "Removing gossip encryption key...");
}

io::Task<int> node_config(Context& context, const Flags& flags) {
  constexpr const char* kServers = "/v1/agent/servers";
  if (!flags.on("servers") && !flags.on("update-servers"))
    co_return misused(context, "The '-servers' or '-update-servers' flag(s) must be set");
  if (flags.on("update-servers")) {
    if (flags.words().empty())
      co_return misused(context, "If the '-update-servers' flag is set, at least one server argument must be provided");
    http::Query query;
    for (const std::string& address : flags.words()) query.add("address", address);
    const Result<http::Response> done = co_await context.request("PUT", kServers, std::move(query));
    if (!done.ok()) co_return fail(context, "updating server list", done.error());
    context.ui().line("Updated server list");
    co_return 0;
  }
  const Result<gotemplate::Value> servers = co_await get_data(context, kServers, {}, "[s");
  if (!servers.ok()) co_return fail(context, "querying server list", servers.error());
  for (const gotemplate::Value& server : servers->list() == nullptr ? gotemplate::List() : *servers->list())
    context.ui().line(server.text() == nullptr ? "" : *server.text());
  co_return 0;
}

io::Task<int> node_identity_get(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <node_id>");
  const Result<std::string> node = co_await find_node(context, flags.words()[0]);
  if (!node.ok()) co_return usage(context, node.error().message());
  http::Query query;
  query.add("node_id", *node);
  const Result<gotemplate::Value> answer = co_await get_data(context, "/v1/client/identity", std::move(query), "");
  if (!answer.ok()) co_return fail(context, "requesting node identity", answer.error());
  const gotemplate::Value& claims = field(*answer, "Claims");
  if (flags.on("json")) co_return print_value(context, claims);
  std::vector<Row> rows{{"Claim Key", "Claim Value"}};
  for (const bool own : {false, true}) {  // those that every token has come first
    for (const auto& [name, value] : map_in(*answer, "Claims")) {
      if (name.starts_with("nomad") != own) continue;
      const int64_t* whole = value.integer();  // moments, which some servers write as 1.7e+09
      const int64_t moment = whole != nullptr          ? *whole
                             : value.real() != nullptr ? static_cast<int64_t>(*value.real())
                                                       : 0;
      rows.push_back({name, moment != 0 ? date(moment * 1'000'000'000) : text_in(claims, name)});
    }
  }
  context.ui().line(table(rows));
  co_return 0;
}

io::Task<int> node_identity_renew(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <node_id>");
  const Result<std::string> node = co_await find_node(context, flags.words()[0]);
  if (!node.ok()) co_return usage(context, node.error().message());
  http::Query query;
  query.add("node_id", *node);
  const Result<http::Response> done = co_await context.request("POST", "/v1/client/identity/renew", std::move(query),
                                                               std::format(R"({{"NodeID":"{}"}})", *node));
  co_return done.ok() ? 0 : fail(context, "requesting node identity renewal", done.error());
}

io::Task<int> license_get(Context& context, const Flags&) {
  const Result<http::Response> answer = co_await context.request("GET", "/v1/operator/license", {});
  if (!answer.ok()) co_return fail(context, "getting license", answer.error());
  if (answer->status == 204) co_return usage(context, "Error getting license: Nomad Enterprise only endpoint");
  co_return print_data(context, answer->body, "");
}

io::Task<int> quota_list(Context& context, const Flags& flags) {
  return print_list(context, flags, "retrieving quotas", "/v1/quotas", "",
                    {{"Name", "Name"}, {"Description", "Description"}}, "No quotas found");
}

io::Task<int> sentinel_list(Context& context, const Flags& flags) {
  return print_list(
      context, flags, "listing Sentinel policies", "/v1/sentinel/policies", "",
      {{"Name", "Name"}, {"Scope", "Scope"}, {"Enforcement Level", "EnforcementLevel"}, {"Description", "Description"}},
      "No policies found");
}

io::Task<int> recommendation_list(Context& context, const Flags& flags) {
  return print_list(context, flags, "listing recommendations", "/v1/recommendations", "",
                    {{"ID", "ID"},
                     {"Job", "JobID"},
                     {"Group", "Group"},
                     {"Task", "Task"},
                     {"Resource", "Resource"},
                     {"Value", "Value"}},
                    "No recommendations found");
}

}  // namespace steppe::cli
