#include "agent/server/jobs/container_settings.h"

#include "agent/schema/containers.pb.h"
#include "agent/server/content/rows.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

constexpr uint64_t kMostKeptPullsMb = uint64_t{1} << 30;

void show_settings(const schema::ContentSettings& settings, schema::ContainerSettingsReply& reply) {
  reply.set_pin_images(settings.pin_images());
  reply.set_kept_pulls_mb(settings.kept_pulls_mb());
}

}  // namespace

ContainerSettings::Done ContainerSettings::get(const schema::EmptyRequest& request, const endpoint::Call& call,
                                               schema::ContainerSettingsReply& reply) {
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> endpoint::Outcome<uint64_t> {
    show_settings(content::stored_settings(snapshot), reply);
    keys = {state::WatchKey::item(tables::kContentSettings, "")};
    return snapshot.item_index(tables::kContentSettings);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

ContainerSettings::Done ContainerSettings::set(const schema::ContainerSettingsRequest& request, const endpoint::Call&,
                                               schema::ContainerSettingsReply& reply) {
  if (!request.has_pin_images() && !request.has_kept_pulls_mb())
    co_return endpoint::bad_request("the request sets neither PinImages nor KeptPullsMB");
  if (request.kept_pulls_mb() > kMostKeptPullsMb) co_return endpoint::bad_request("KeptPullsMB must be at most 1 PiB");

  schema::ContentSettings settings = content::stored_settings(core_.store.snapshot());
  if (request.has_pin_images()) settings.set_pin_images(request.pin_images());
  if (request.has_kept_pulls_mb()) settings.set_kept_pulls_mb(request.kept_pulls_mb());

  ItemBatch batch;
  batch.put(tables::kContentSettings, content::kSettingsRow, settings);
  STEPPE_CO_TRY(const uint64_t index, co_await batch.commit(core_));
  show_settings(settings, reply);
  reply.mutable_meta()->set_index(index);
  co_return endpoint::Outcome<>();
}

void ContainerSettings::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<endpoint::Method::kContainersGetSettings>(&ContainerSettings::get);
  methods.add<endpoint::Method::kContainersSetSettings>(&ContainerSettings::set);
}

}  // namespace steppe::server
