#include "agent/cli/operator/cluster_settings.h"

#include <format>

#include "agent/cli/core/shared_flags.h"
#include "agent/schema/operating.pb.h"

namespace steppe::cli {
namespace {

constexpr const char* kClusterSettingsPath = "/v1/cluster/settings";

void advise_finalize(Ui& ui, const schema::ClusterSettingsReply& reply) {
  if (reply.can_finalize())
    ui.line("\nAll servers are upgraded. If you will not go back, run `steppe operator cluster finalize`.");
}

void show_cluster_settings(Ui& ui, const schema::ClusterSettingsReply& reply) {
  std::vector<Row> rows{{"Setting", "Value", "Recommended", "Description"}};
  std::string lacking;
  for (const schema::ClusterSetting& setting : reply.settings()) {
    rows.push_back({setting.name(), setting.value(), setting.recommended(), setting.description()});
    if (setting.value() == "off") lacking += std::format(" {}={}", setting.name(), setting.recommended());
  }

  ui.line(table(rows));
  ui.line(std::format("\nThe cluster version is {}.", reply.cluster_version()));
  if (!lacking.empty())
    ui.line("\nRecommended settings are off. To turn them on:\n  steppe cluster settings" + printable(lacking));
  advise_finalize(ui, reply);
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

  if (!done.ok()) co_return fail(context, changes ? "changing the settings" : "reading the settings", done.error());
  if (flags.on("json")) co_return print_json(context, reply);

  show_cluster_settings(context.ui(), reply);
  co_return 0;
}

io::Task<void> tell_of_finalize(Context& context) {
  schema::ClusterSettingsReply reply;
  const Result<> got = co_await context.get_into(kClusterSettingsPath, {}, &reply);
  if (got.ok()) advise_finalize(context.ui(), reply);
}

}  // namespace steppe::cli
