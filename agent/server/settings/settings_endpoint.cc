#include "agent/server/settings/settings_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/endpoint/harms.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/core/servers.h"
#include "agent/state/settings/cluster_settings.h"
#include "init/base/text.h"
#include "init/hcl/diagnostic.h"

namespace steppe::server {
namespace {

using cluster_settings::Setting;
using Choices = std::vector<cluster_settings::Choice>;

constexpr int kMaxSettingWrites = 10;

Result<const Setting*> setting_named(const std::string& name) {
  std::vector<std::string_view> names;
  for (const Setting* setting : cluster_settings::all()) {
    if (setting->name == name) return setting;
    names.push_back(setting->name);
  }

  const std::string_view meant = hcl::nearest_name(name, names);
  const std::string advice =
      meant.empty() ? "There are: " + join({names.begin(), names.end()}, ", ") : std::format("Did you mean {}?", meant);
  return Error(Code::kInvalid, std::format("\"{}\" is not a setting. {}", name, advice));
}

Result<Choices> choices_of(const schema::ClusterSettingsRequest& request) {
  const auto& values = request.plan().empty() ? request.values() : request.plan();
  if (values.empty()) return Error(Code::kInvalid, "Values must name at least one setting");

  Choices choices;
  for (const auto& [name, text] : std::map<std::string, std::string>(values.begin(), values.end())) {
    STEPPE_TRY(const Setting* setting, setting_named(name));
    STEPPE_TRY(const uint64_t value, setting->parse(text));
    choices.push_back({setting, value});
  }
  return choices;
}

void show_settings(const state::Snapshot& snapshot, schema::ClusterSettingsReply& reply) {
  reply.clear_settings();
  for (const Setting* setting : cluster_settings::all()) {
    schema::ClusterSetting& shown = *reply.add_settings();
    shown.set_name(std::string(setting->name));
    shown.set_value(setting->text(setting->value(snapshot)));
    shown.set_recommended(setting->text(setting->default_value));
    shown.set_description(std::string(setting->help));
  }

  reply.set_cluster_version(snapshot.cluster_version());
  reply.set_can_finalize(awaits_finalize(snapshot));
}

uint64_t watch_settings(const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) {
  uint64_t index = 0;
  keys.clear();
  for (const Setting* setting : cluster_settings::all()) {
    keys.push_back(state::WatchKey::item(setting->field.table, ""));
    index = std::max(index, snapshot.item_index(setting->field.table));
  }
  return index;
}

// Each setting protects something. Whoever names one in a request of its own means it, while a folder names them all.
schema::Harms harms_of_choices(const state::Snapshot& snapshot, const schema::ClusterSettingsRequest& request,
                               const Choices& choices) {
  schema::Harms harms;
  for (const auto& [setting, value] : choices) {
    if (!request.declared() || value != 0 || !setting->is_on(snapshot)) continue;
    harms.push_back(schema::make_harm(
        schema::HarmKind::kTurnOffProtection, setting->name,
        std::format("The setting {} is turned off ({}). To keep it on, delete its key from the folder.", setting->name,
                    setting->help)));
  }
  return harms;
}

// Stores all of them or none. Settings share rows, so it starts again if another request came between.
io::Task<endpoint::Outcome<uint64_t>> store_choices(Core& core, const schema::ClusterSettingsRequest& request,
                                                    Choices choices) {
  for (int attempt = 1;; ++attempt) {
    const state::Snapshot snapshot = core.store.snapshot();
    STEPPE_CO_TRY_VOID(endpoint::require_consent(request.write(), harms_of_choices(snapshot, request, choices)));

    ItemBatch batch;
    for (schema::ItemWrite& write : cluster_settings::writes_for(snapshot, choices)) batch.add(std::move(write));

    endpoint::Outcome<uint64_t> index = co_await batch.commit(core);
    if (index.ok() || index.error().code() != Code::kExists || attempt == kMaxSettingWrites) co_return index;
  }
}

}  // namespace

SettingsEndpoint::Done SettingsEndpoint::get(const schema::EmptyRequest& request, const endpoint::Call& call,
                                             schema::ClusterSettingsReply& reply) {
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> endpoint::Outcome<uint64_t> {
    show_settings(snapshot, reply);
    return watch_settings(snapshot, keys);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

SettingsEndpoint::Done SettingsEndpoint::set(const schema::ClusterSettingsRequest& request, const endpoint::Call&,
                                             schema::ClusterSettingsReply& reply) {
  const Result<Choices> choices = choices_of(request);
  if (!choices.ok()) co_return endpoint::bad_request(choices.error().message());

  uint64_t index = core_.store.snapshot().index();
  if (request.plan().empty()) {
    STEPPE_CO_TRY(index, co_await store_choices(core_, request, *choices));
  } else {
    const schema::Harms harms = harms_of_choices(core_.store.snapshot(), request, *choices);
    reply.mutable_harms()->Add(harms.begin(), harms.end());
  }

  show_settings(core_.store.snapshot(), reply);
  reply.mutable_meta()->set_index(index);
  co_return endpoint::Outcome<>();
}

void SettingsEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  using enum endpoint::Method;
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<kClusterGetSettings>(&SettingsEndpoint::get);
  methods.add<kClusterSetSettings>(&SettingsEndpoint::set);
}

}  // namespace steppe::server
