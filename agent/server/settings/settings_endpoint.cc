#include "agent/server/settings/settings_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/schema/containers.pb.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/operating.pb.h"
#include "agent/schema/services.pb.h"
#include "agent/schema/standby.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/core/servers.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/settings/cluster_versions.h"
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
  if (request.values().empty()) return Error(Code::kInvalid, "Values must name at least one setting");

  Choices choices;
  for (const auto& [name, text] :
       std::map<std::string, std::string>(request.values().begin(), request.values().end())) {
    STEPPE_TRY(const Setting* setting, setting_named(name));
    STEPPE_TRY(const uint64_t value, setting->parse(text));
    choices.push_back({setting, value});
  }
  return choices;
}

Result<Choices> choices_of(const schema::HomeSettingsRequest& request) {
  if (!request.has_wait_for_homes()) return Error(Code::kInvalid, "WaitForHomes must be true or false");
  return Choices{{&cluster_settings::kWaitForHomes, request.wait_for_homes()}};
}

Result<Choices> choices_of(const schema::StandbySettingsRequest& request) {
  if (!request.has_standby_copies()) return Error(Code::kInvalid, "StandbyCopies must be true or false");
  return Choices{{&cluster_settings::kStandbyCopies, request.standby_copies()}};
}

Result<Choices> choices_of(const schema::CatalogSettingsRequest& request) {
  if (!request.has_own_names_first()) return Error(Code::kInvalid, "OwnNamesFirst must be true or false");
  return Choices{{&cluster_settings::kOwnNamesFirst, request.own_names_first()}};
}

Result<Choices> choices_of(const schema::ContainerSettingsRequest& request) {
  Choices choices;
  if (request.has_pin_images()) choices.push_back({&cluster_settings::kPinImages, request.pin_images()});
  if (request.has_kept_pulls_mb()) choices.push_back({&cluster_settings::kKeptPulls, request.kept_pulls_mb()});
  if (choices.empty()) return Error(Code::kInvalid, "the request sets neither PinImages nor KeptPullsMB");
  return choices;
}

void show_settings(const state::Snapshot& snapshot, schema::ClusterSettingsReply& reply) {
  reply.clear_settings();
  for (const Setting* setting : cluster_settings::all()) {
    schema::ClusterSetting& shown = *reply.add_settings();
    shown.set_name(std::string(setting->name));
    shown.set_value(setting->text(setting->value(snapshot)));
    shown.set_recommended(setting->text(setting->in_new_clusters));
    shown.set_cluster_version(setting->cluster_version);
    shown.set_description(std::string(setting->help));
  }

  const std::vector<std::string> lacking = cluster_settings::lacking_at(snapshot.cluster_version());
  reply.mutable_waiting_for_finalize()->Assign(lacking.begin(), lacking.end());
  reply.set_cluster_version(snapshot.cluster_version());
  reply.set_can_finalize(awaits_finalize(snapshot));
}

void show_settings(const state::Snapshot& snapshot, schema::HomeSettingsReply& reply) {
  reply.mutable_settings()->set_wait_for_homes(cluster_settings::kWaitForHomes.is_on(snapshot));
}

void show_settings(const state::Snapshot& snapshot, schema::StandbySettingsReply& reply) {
  reply.mutable_settings()->set_standby_copies(cluster_settings::kStandbyCopies.is_on(snapshot));
}

void show_settings(const state::Snapshot& snapshot, schema::CatalogSettingsReply& reply) {
  reply.mutable_settings()->set_own_names_first(cluster_settings::kOwnNamesFirst.is_on(snapshot));
}

void show_settings(const state::Snapshot& snapshot, schema::ContainerSettingsReply& reply) {
  reply.set_pin_images(cluster_settings::kPinImages.is_on(snapshot));
  reply.set_kept_pulls_mb(cluster_settings::kKeptPulls.value(snapshot));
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

// Stores all of them or none. Settings share rows, so it starts again if another request came between.
io::Task<endpoint::Outcome<uint64_t>> store_choices(Core& core, Result<Choices> choices) {
  if (!choices.ok()) co_return endpoint::bad_request(choices.error().message());
  for (const cluster_settings::Choice& choice : *choices) {
    const Result<> checked = cluster_settings::check(core.store.snapshot(), choice);
    if (!checked.ok()) co_return endpoint::bad_request(checked.error().message());
  }

  for (int attempt = 1;; ++attempt) {
    ItemBatch batch;
    for (schema::ItemWrite& write : cluster_settings::writes_for(core.store.snapshot(), *choices))
      batch.add(std::move(write));

    endpoint::Outcome<uint64_t> index = co_await batch.commit(core);
    if (index.ok() || index.error().code() != Code::kExists || attempt == kMaxSettingWrites) co_return index;
  }
}

}  // namespace

template <class Reply>
SettingsEndpoint::Done SettingsEndpoint::get(const schema::EmptyRequest& request, const endpoint::Call& call,
                                             Reply& reply) {
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> endpoint::Outcome<uint64_t> {
    show_settings(snapshot, reply);
    return watch_settings(snapshot, keys);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

template <class Request, class Reply>
SettingsEndpoint::Done SettingsEndpoint::set(const Request& request, const endpoint::Call&, Reply& reply) {
  STEPPE_CO_TRY(const uint64_t index, co_await store_choices(core_, choices_of(request)));
  show_settings(core_.store.snapshot(), reply);
  reply.mutable_meta()->set_index(index);
  co_return endpoint::Outcome<>();
}

void SettingsEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  using enum endpoint::Method;
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<kClusterGetSettings>(&SettingsEndpoint::get<schema::ClusterSettingsReply>);
  methods.add<kClusterSetSettings>(
      &SettingsEndpoint::set<schema::ClusterSettingsRequest, schema::ClusterSettingsReply>);
  methods.add<kHomeGetSettings>(&SettingsEndpoint::get<schema::HomeSettingsReply>);
  methods.add<kHomeSetSettings>(&SettingsEndpoint::set<schema::HomeSettingsRequest, schema::HomeSettingsReply>);
  methods.add<kStandbyGetSettings>(&SettingsEndpoint::get<schema::StandbySettingsReply>);
  methods.add<kStandbySetSettings>(
      &SettingsEndpoint::set<schema::StandbySettingsRequest, schema::StandbySettingsReply>);
  methods.add<kCatalogGetSettings>(&SettingsEndpoint::get<schema::CatalogSettingsReply>);
  methods.add<kCatalogSetSettings>(
      &SettingsEndpoint::set<schema::CatalogSettingsRequest, schema::CatalogSettingsReply>);
  methods.add<kContainersGetSettings>(&SettingsEndpoint::get<schema::ContainerSettingsReply>);
  methods.add<kContainersSetSettings>(
      &SettingsEndpoint::set<schema::ContainerSettingsRequest, schema::ContainerSettingsReply>);
}

}  // namespace steppe::server
