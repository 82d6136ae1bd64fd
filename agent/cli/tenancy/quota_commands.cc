// `quota`: how much the jobs of namespaces may take.
#include <algorithm>
#include <format>

#include "agent/cli/core/spec_file.h"
#include "agent/cli/tenancy/commands.h"
#include "init/base/text.h"

namespace steppe::cli {

namespace {

constexpr std::string_view kQuotaHcl = R"hcl(name        = "default-quota"
description = "What the shared namespace may take"

# One for each region. Of each number, 0 is no limit and -1 allows nothing.
limit {
  region = "global"

  region_limit {
    cpu        = 2500 # MHz
    cores      = 0
    memory     = 1000 # MB
    memory_max = 1000

    storage {
      variables = 1000 # MiB
    }
  }
}
)hcl";

constexpr std::string_view kQuotaJson = R"json({
  "Name": "default-quota",
  "Description": "What the shared namespace may take",
  "Limits": [
    {
      "Region": "global",
      "RegionLimit": {
        "CPU": 2500,
        "Cores": 0,
        "MemoryMB": 1000,
        "MemoryMaxMB": 1000,
        "Storage": {"VariablesMB": 1000}
      }
    }
  ]
}
)json";

// The one of that name, or whose name begins so.
io::Task<Result<gotemplate::Value>> find_quota(Context& context, std::string prefix) {
  http::Query query;
  query.add("prefix", prefix);
  STEPPE_CO_TRY(const gotemplate::Value found,
                co_await get_data(context, "/v1/quotas", std::move(query), "[*QuotaSpec"));
  const gotemplate::List quotas = found.list() == nullptr ? gotemplate::List() : *found.list();
  std::vector<std::string> names;
  for (const gotemplate::Value& one : quotas) {
    if (quotas.size() == 1 || text_in(one, "Name") == prefix) co_return one;
    names.push_back(text_in(one, "Name"));
  }
  if (quotas.empty()) co_return Error(Code::kNotFound, std::format("Quota \"{}\" matched no quotas", prefix));
  co_return Error(Code::kInvalid, "Prefix matched multiple quotas: " + join(names, ", "));
}

// By region: each counts for itself. One that does not answer is left out, and named in `failures`.
io::Task<gotemplate::Map> quota_usages(Context& context, gotemplate::Value quota, gotemplate::Map* failures) {
  gotemplate::Map usages;
  for (const gotemplate::Value& limit : list_in(quota, "Limits")) {
    const std::string region = text_in(limit, "Region");
    http::Query query;
    query.add("region", region);
    const std::string path = "/v1/quota/usage/" + http::percent_encode(text_in(quota, "Name"));
    const Result<gotemplate::Value> usage = co_await get_data(context, path, std::move(query), "QuotaUsage");
    if (usage.ok()) usages.entries[region] = *usage;
    else failures->entries[region] = usage.error().message();
  }
  co_return usages;
}

Row quota_limit_row(const gotemplate::Value& limit, const gotemplate::Value& usages, bool shows_content) {
  const std::string region = text_in(limit, "Region");
  gotemplate::Value used;
  for (const auto& [hash, one] : map_in(field(usages, region), "Used")) {
    if (text_in(one, "Region") == region) used = field(one, "RegionLimit");
  }
  const auto cell = [&](const gotemplate::Value& of_used, const gotemplate::Value& of_limit, std::string_view name) {
    const int64_t most = number_in(of_limit, name);
    return std::format("{} / {}", used.is_nil() ? "-" : std::to_string(number_in(of_used, name)),
                       most == 0 ? "inf" : std::to_string(std::max<int64_t>(most, 0)));
  };
  const gotemplate::Value& most = field(limit, "RegionLimit");
  Row row{region};
  for (const char* name : {"CPU", "Cores", "MemoryMB", "MemoryMaxMB"}) row.push_back(cell(used, most, name));
  row.push_back(cell(field(used, "Storage"), field(most, "Storage"), "VariablesMB"));
  if (shows_content) row.push_back(cell(field(used, "Storage"), field(most, "Storage"), "ContentMB"));
  return row;
}

}  // namespace

io::Task<int> quota_status(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <quota>");
  const Result<gotemplate::Value> quota = co_await find_quota(context, flags.words()[0]);
  if (!quota.ok()) co_return fail(context, "retrieving quota", quota.error());
  if (flags.on("json")) co_return print_value(context, *quota);
  gotemplate::Map failures;
  const gotemplate::Value usages = co_await quota_usages(context, *quota, &failures);
  const gotemplate::List& limits = list_in(*quota, "Limits");
  context.ui().line(key_values({{"Name", text_in(*quota, "Name")},
                                {"Description", text_in(*quota, "Description")},
                                {"Limits", std::to_string(limits.size())}}));
  std::vector<Row> rows;
  // Nomad has no such column.
  const bool shows_content = std::ranges::any_of(limits, [](const gotemplate::Value& limit) {
    return number_in(field(field(limit, "RegionLimit"), "Storage"), "ContentMB") != 0;
  });
  for (const gotemplate::Value& limit : limits) rows.push_back(quota_limit_row(limit, usages, shows_content));
  std::ranges::sort(rows);
  rows.insert(rows.begin(),
              {"Region", "CPU Usage", "Core Usage", "Memory Usage", "Memory Max Usage", "Variables Usage"});
  if (shows_content) rows.front().emplace_back("Content Usage");
  context.ui().line("\n" + context.ui().bold("Quota Limits") + "\n" + table(rows));
  for (const auto& [region, why] : failures.entries)
    context.ui().error(std::format("  * Failed to retrieve quota usage for region \"{}\": {}", region, *why.text()));
  co_return failures.entries.empty() ? 0 : 1;
}

io::Task<int> quota_inspect(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <quota>");
  const Result<gotemplate::Value> quota = co_await find_quota(context, flags.words()[0]);
  if (!quota.ok()) co_return fail(context, "retrieving quota", quota.error());
  if (flags.on("json") && !flags.given("t")) co_return print_value(context, *quota);
  gotemplate::Map failures;
  const gotemplate::Value usages = co_await quota_usages(context, *quota, &failures);
  const gotemplate::Record all{"inspectedQuota", {{"Failures", failures}, {"Spec", *quota}, {"Usages", usages}}};
  co_return print_value(context, all);
}

io::Task<int> quota_apply(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <input>");
  const Result<std::string> body = read_spec({flags.words()[0], "QuotaSpec", flags.on("json")});
  if (!body.ok()) co_return fail(context, "parsing quota specification", body.error());
  const Result<http::Response> done = co_await context.request("PUT", "/v1/quota", {}, *body);
  if (!done.ok()) co_return fail(context, "applying quota specification", done.error());
  const Result<gotemplate::Value> quota = read_api_data(*body, "QuotaSpec", DataUse::kJson);
  context.ui().line(
      std::format("Successfully applied quota specification \"{}\"!", quota.ok() ? text_in(*quota, "Name") : ""));
  co_return 0;
}

io::Task<int> quota_delete(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <quota>");
  const std::string& name = flags.words()[0];
  const Result<http::Response> done = co_await context.request("DELETE", "/v1/quota/" + http::percent_encode(name), {});
  if (!done.ok()) co_return fail(context, "deleting quota", done.error());
  context.ui().line(std::format("Successfully deleted quota \"{}\"!", name));
  co_return 0;
}

io::Task<int> quota_init(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return misused(context, "This command takes no arguments or one: <filename>");
  const bool json = flags.on("json");
  const std::string path = flags.words().empty() ? (json ? "spec.json" : "spec.hcl") : flags.words()[0];
  co_return write_example(context, flags, path, json ? kQuotaJson : kQuotaHcl, "quota");
}

}  // namespace steppe::cli
