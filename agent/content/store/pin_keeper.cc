#include "agent/content/store/pin_keeper.h"

#include <algorithm>
#include <format>

#include "agent/schema/containers.pb.h"
#include "agent/state/settings/cluster_settings.h"

namespace steppe::content {
namespace {

constexpr Duration kImageFetchLimit = std::chrono::hours(1), kFirstFetchRetry = std::chrono::minutes(1);
constexpr int kMaxRetryDoublings = 8;

std::string image_key(const DevicePin& pin) { return std::format("{} {}@{}", pin.space, pin.repository, pin.digest); }

bool has_file(const state::Snapshot& snapshot, const DevicePin& pin, const schema::ContentKeepRequest& file) {
  return pin.space == file.namespace_() && pin.repository == file.repository() &&
         with_references(snapshot, pin.space, {pin.digest}).contains(file.digest());
}

bool is_index(const state::Snapshot& snapshot, const DevicePin& pin) {
  const auto is_manifest = [&](const std::string& digest) {
    const auto blob = find_blob(snapshot, pin.space, pin.repository, digest);
    return blob && !blob->media_type().empty();
  };
  const auto top = find_blob(snapshot, pin.space, pin.repository, pin.digest);
  return top && std::ranges::any_of(top->references(), is_manifest);
}

}  // namespace

PinKeeper::Fetch& PinKeeper::fetch_of(const DevicePin& pin, Use use) {
  const auto [found, is_new] = fetches_.try_emplace(image_key(pin) + " " + pin.architecture);
  Fetch& fetch = found->second;
  if (!fetch.is_under_way) fetch.pin = pin;
  if (is_new || use == Use::kNeeded) fetch.use = use;
  return fetch;
}

void PinKeeper::begin_if_due(Fetch& fetch) {
  if (fetch.is_under_way || core_.loop.now() < fetch.retry_at || scope_.token().stop_requested()) return;

  fetch.is_under_way = true;
  scope_.spawn(run(fetch));
}

io::Task<Result<>> PinKeeper::ask_nodes(Fetch& fetch) {
  STEPPE_CO_TRY(const io::Permits::Held place, co_await places_.take({.stop = scope_.token()}));
  std::set<std::string> servers;
  for (const server::ServerInfo& server : core_.servers) servers.insert(server.name.substr(0, server.name.rfind('.')));

  schema::ImageKeepRequest request;
  *request.mutable_task() = fetch.pin.task;
  request.set_space(fetch.pin.space);
  request.set_architecture(fetch.pin.architecture);

  // Spare architectures leave half of the room free.
  const uint64_t limit = cluster_settings::kKeptPulls.value(core_.store.snapshot()) << 20;
  request.set_max_bytes(limit);
  if (fetch.use == Use::kSpare)
    request.set_max_bytes(limit / 2 - std::min(limit / 2, kept_pull_bytes(core_.store.snapshot())));

  std::string failure = "no ready node that is not an edge node has its driver";
  const std::vector<std::string> node_ids = nodes_to_fetch(core_.store.snapshot(), fetch.pin, servers);
  for (const std::string& node_id : node_ids) {
    fetch.node_id = node_id;
    request.set_node_id(node_id);
    const endpoint::CallContext context{.home = &core_.loop,
                                        .peer = {.role = endpoint::CertificateRole::kServer},
                                        .deadline = io::Deadline::in(core_.loop, kImageFetchLimit, scope_.token())};
    const auto reply = co_await nodes_.call<endpoint::Method::kClientContainersKeepImage>(request, context);
    failure = reply.ok() ? (*reply)->failure() : reply.error().message();
    if (failure.empty()) co_return Result<>();
    if (!core_.leader || scope_.token().stop_requested()) break;
  }
  co_return Error(Code::kUnavailable, failure);
}

io::Task<void> PinKeeper::run(Fetch& fetch) {
  const Result<> kept = co_await ask_nodes(fetch);
  fetch.node_id.clear();
  fetch.is_under_way = false;
  fetch.is_kept = kept.ok();
  if (fetch.use == Use::kSpare) co_return;

  fetch.retry_at = core_.loop.now() + kFirstFetchRetry * (1 << std::min(fetch.failures, kMaxRetryDoublings));
  fetch.failures = kept.ok() ? 0 : fetch.failures + 1;
  if (!kept.ok()) {
    core_.log.warn("an image of edge nodes is not fetched for the servers",
                   {{"image", image_key(fetch.pin)}, {"error", kept.error()}});
    co_return;
  }
  if (!is_index(core_.store.snapshot(), fetch.pin)) co_return;

  // A device of the other architecture may join when the registry no longer has the digest.
  DevicePin other = fetch.pin;
  other.architecture = other.architecture == "arm64" ? "amd64" : "arm64";
  if (Fetch& spare = fetch_of(other, Use::kSpare); !spare.is_kept) begin_if_due(spare);
}

io::Task<void> PinKeeper::look_at_all_devices() {
  const state::Snapshot snapshot = core_.store.snapshot();
  std::vector<DevicePin> pins;
  if (cluster_settings::kKeptPulls.is_on(snapshot))
    pins = co_await io::run_blocking(core_.loop, [&] { return pins_of_all_devices(snapshot); });

  std::set<std::string> images;
  for (const DevicePin& pin : pins) {
    images.insert(image_key(pin));
    Fetch& fetch = fetch_of(pin, Use::kNeeded);
    if (!fetch.is_kept || !find_blob(snapshot, pin.space, pin.repository, pin.digest)) begin_if_due(fetch);
  }

  std::erase_if(fetches_, [&](const auto& entry) {
    return !entry.second.is_under_way && !images.contains(image_key(entry.second.pin));
  });
}

bool PinKeeper::fetch_for(const state::Snapshot& snapshot, const state::NodeView& device,
                          const schema::ContentKeepRequest& file) {
  for (const DevicePin& pin : pins_of_device(snapshot, device)) {
    if (!has_file(snapshot, pin, file)) continue;

    Fetch& fetch = fetch_of(pin, Use::kNeeded);
    begin_if_due(fetch);
    // No device waits for what has failed before.
    if (fetch.is_under_way && fetch.failures == 0) return true;
  }
  return false;
}

bool PinKeeper::expects(const state::Snapshot& snapshot, const schema::ContentKeepRequest& file) const {
  return std::ranges::any_of(fetches_, [&](const auto& entry) {
    return entry.second.node_id == file.node_id() && has_file(snapshot, entry.second.pin, file);
  });
}

}  // namespace steppe::content
