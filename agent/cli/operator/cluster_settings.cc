#include "agent/cli/operator/cluster_settings.h"

#include <format>

#include "agent/cli/core/shared_flags.h"
#include "agent/schema/operating.pb.h"

namespace steppe::cli {
namespace {

constexpr const char* kClusterSettingsPath = "/v1/cluster/settings";

void show_waiting_features(Ui& ui, const schema::ClusterSettingsReply& reply) {
  if (reply.waiting_for_finalize().empty()) return;

  ui.line("\nThese wait until the upgrade is final:");
  for (const std::string& feature : reply.waiting_for_finalize()) ui.line("  " + printable(feature));
  ui.line(std::format("{} you will not go back, run `steppe operator cluster finalize`.",
                      reply.can_finalize() ? "All servers are upgraded. If" : "When all servers are upgraded and"));
}

void show_cluster_settings(Ui& ui, const schema::ClusterSettingsReply& reply) {
  std::vector<Row> rows{{"Setting", "Value", "Recommended", "Description"}};
  std::string lacking;
  for (const schema::ClusterSetting& setting : reply.settings()) {
    rows.push_back({setting.name(), setting.value(), setting.recommended(), setting.description()});

    const bool is_available = setting.cluster_version() <= reply.cluster_version();
    if (is_available && setting.value() == "off" && setting.recommended() != "off")
      lacking += std::format(" {}={}", setting.name(), setting.recommended());
  }

  ui.line(table(rows));
  ui.line(std::format("\nThe cluster version is {}.", reply.cluster_version()));
  if (!lacking.empty())
    ui.line("\nRecommended settings are off. To turn them on:\n  steppe cluster settings" + printable(lacking));
  show_waiting_features(ui, reply);
}

}  // namespace

io::Task<int> cluster_settings_command(Context& context, const Flags& flags) {
  schema::ClusterSettingsRequest request;
  for (const std::string& word : flags.words()) {
    const size_t equals = word.find('=');
    if (equals == std::string::npos)
      co_return misused(context, std::format("\"{}\" must be NAME=VALUE, as in pin-images=on", printable(word)));
    if (!request.mutable_values()->insert({word.substr(0, equals), word.substr(equals + 1)}).second)
      co_return misused(context, std::format("{} is given twice", printable(word.substr(0, equals))));
  }

  schema::ClusterSettingsReply reply;
  const bool changes = !request.values().empty();
  Result<> done;
  if (changes) done = co_await context.put_into(kClusterSettingsPath, {}, request, &reply);
  else done = co_await context.get_into(kClusterSettingsPath, {}, &reply);

  if (!done.ok() && done.error().code() == Code::kNotFound)
    co_return usage(context, "The agent runs a release without this command: upgrade it, and the servers");
  if (!done.ok()) co_return fail(context, changes ? "changing the settings" : "reading the settings", done.error());
  if (flags.on("json")) co_return print_json(context, reply);

  show_cluster_settings(context.ui(), reply);
  co_return 0;
}

io::Task<void> tell_of_finalize(Context& context) {
  schema::ClusterSettingsReply reply;
  const Result<> got = co_await context.get_into(kClusterSettingsPath, {}, &reply);
  if (got.ok() && reply.can_finalize()) show_waiting_features(context.ui(), reply);
}

}  // namespace steppe::cli
