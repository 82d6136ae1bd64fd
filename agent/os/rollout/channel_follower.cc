#include "agent/os/rollout/channel_follower.h"

#include <algorithm>
#include <filesystem>
#include <format>

#include "agent/endpoint/edit_conflict.h"
#include "agent/os/rollout/channel_index.h"
#include "agent/os/rollout/channel_state.h"
#include "agent/os/rollout/rows.h"
#include "agent/os/rollout/spec.h"
#include "agent/schema/codec.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"
#include "init/machine/signed_document.h"
#include "init/sys/bulk/priority.h"

namespace steppe::rollout {
namespace {

using endpoint::Method;
using endpoint::Outcome;

constexpr Duration kIndexDownload = std::chrono::seconds(30);
constexpr Duration kImageDownload = std::chrono::minutes(30);

endpoint::Failure follows_none() {
  return endpoint::bad_request("this cluster follows no channel: see `steppe channel follow`");
}

Result<kernel::Beneath> empty_scratch(const std::string& path) {
  std::error_code ignored;  // opening it tells
  std::filesystem::remove_all(path, ignored);
  std::filesystem::create_directories(path, ignored);
  return kernel::Beneath::at(path);
}

client::ArtifactFetcher::Request download_request(std::string url, std::string name, Bytes most) {
  return {.source = std::move(url),
          .destination = std::move(name),
          .mode = "file",
          .options = {{"archive", "false"}},
          .max_bytes = most};
}

// A machine that is off does not start one rollout after the other.
bool has_ready_node(const state::Snapshot& snapshot, const Selection& selection) {
  return std::ranges::any_of(selection.nodes, [&](const schema::RolloutNode& row) {
    const auto node = snapshot.node(NodeId::parse(row.node_id()).value_or(NodeId()));
    return row.reason().empty() && node && node->status() == state::NodeStatus::kReady;
  });
}

// The row's own index also changes with each check of the channel.
uint64_t settings_revision(const state::Snapshot& snapshot) {
  const std::optional<schema::ChannelRecord> record = stored_channel(snapshot);
  return record ? endpoint::revision_of(schema::write_json(record->settings())) : 0;
}

Outcome<> check_revision(const state::Snapshot& snapshot, const schema::ChannelRequest& request) {
  if (!request.has_cas() || request.cas() == settings_revision(snapshot)) return {};
  return endpoint::edit_conflict("channel", request.cas());
}

}  // namespace

ChannelFollower::ChannelFollower(server::Core& core, ImageEndpoint& images, Conductor& conductor)
    : core_(core), images_(images), conductor_(conductor), turn_(core.loop, 1) {}

void ChannelFollower::download_with(std::unique_ptr<client::ArtifactFetcher> fetcher, std::string scratch) {
  fetcher_ = std::move(fetcher);
  scratch_ = std::move(scratch);
}

// ---- The index ----

io::Task<Outcome<>> ChannelFollower::store(const schema::ChannelRecord* record) {
  server::ItemBatch command;
  if (record == nullptr) command.erase(tables::kChannel, kChannelRow);
  else command.put(tables::kChannel, kChannelRow, *record);

  STEPPE_CO_TRY_VOID(co_await command.commit(core_));
  co_return Outcome<>();
}

io::Task<Result<std::string>> ChannelFollower::download_index(std::string url, std::stop_token stop) {
  auto prepare = [this] { return empty_scratch(scratch_); };
  STEPPE_CO_TRY(const kernel::Beneath directory, co_await io::run_blocking(core_.loop, prepare));

  const auto request = download_request(std::move(url), "index", kLargestIndex);
  STEPPE_CO_TRY_VOID(
      co_await fetcher_->fetch_file(directory, request, io::Deadline::in(core_.loop, kIndexDownload, stop)));

  auto read = [&directory] { return directory.read("index", kLargestIndex); };
  co_return co_await io::run_blocking(core_.loop, read);
}

io::Task<Outcome<>> ChannelFollower::take_index(schema::ChannelRecord& record, std::string text, std::stop_token stop) {
  record.set_checked(core_.loop.wall().unix_ns);
  try_again_ = true;
  if (text.empty() && record.settings().url().empty()) co_return Outcome<>();

  if (text.empty()) {
    if (fetcher_ == nullptr) co_return endpoint::rpc_error("this server cannot download");
    Result<std::string> fetched = co_await download_index(record.settings().url() + "/index.v2", stop);

    // Web servers answer for an absent file with all kinds of errors and pages.
    const bool absent = fetched.ok() ? !machine::split_signature(*fetched) : fetched.error().code() != Code::kTimeout;
    if (absent && !record.has_keys()) fetched = co_await download_index(record.settings().url() + "/index", stop);
    if (!fetched.ok())
      co_return endpoint::bad_request("the index cannot be fetched: " + to_utf8(fetched.error().message()));
    text = *std::move(fetched);
  }

  const std::string version = record.index().version();
  const uint32_t serial = record.keys().serial();
  STEPPE_CO_TRY_VOID(accept_index(record, text, core_.loop.wall()));

  if (record.keys().serial() != serial)
    core_.log.info("the channel has new keys", {{"serial", record.keys().serial()}});
  if (const schema::ChannelIndex& index = record.index(); index.version() != version) {
    core_.log.info("the channel has a new version", {{"version", index.version()}, {"fixes", index.fixes_size()}});
    record.clear_update_error();
  }
  co_return Outcome<>();
}

io::Task<Outcome<>> ChannelFollower::check_now(std::string imported, std::stop_token stop) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await turn_.take({.stop = stop}));
  std::optional<schema::ChannelRecord> record = stored_channel(core_.store.snapshot());
  if (!record) co_return follows_none();

  Outcome<> taken = co_await take_index(*record, imported, stop);
  if (!taken.ok() && (!imported.empty() || stop.stop_requested())) co_return taken;

  if (!imported.empty()) record->clear_update_error();
  record->set_index_error(taken.ok() ? "" : taken.error().message());
  STEPPE_CO_TRY_VOID(co_await store(&*record));
  co_return taken;
}

// ---- The update ----

io::Task<Outcome<>> ChannelFollower::download(std::string url, schema::ChannelFile file, std::stop_token stop) {
  if (url.empty() || fetcher_ == nullptr) {
    auto find = [&] { return images_.store().find(file.sha256()).ok(); };
    if (co_await io::run_blocking(core_.loop, find)) co_return Outcome<>();
    co_return endpoint::bad_request("its files are missing: run `steppe channel import`");
  }

  auto begin = [&] { return images_.store().begin(file.sha256()); };
  STEPPE_CO_TRY(const std::optional<images::Store::Place> place, co_await io::run_blocking(core_.loop, begin));
  if (!place) co_return Outcome<>();
  if (place->most.count < file.size()) co_return endpoint::rpc_error("the leader's disk has no room for it");

  auto request = download_request(std::format("{}/files/{}", url, file.sha256()), place->name, {file.size()});
  request.options["checksum"] = "sha256:" + file.sha256();
  STEPPE_CO_TRY_VOID(
      co_await fetcher_->fetch_file(place->directory, request, io::Deadline::in(core_.loop, kImageDownload, stop)));

  auto finish = [&] { return images_.store().finish(file.sha256()); };
  STEPPE_CO_TRY_VOID(co_await bulk::run(core_.loop, finish));
  co_return Outcome<>();
}

io::Task<Outcome<>> ChannelFollower::fetch_images(const schema::ChannelReply& seen, std::stop_token stop) {
  for (const schema::ChannelImage& image : seen.channel().index().images()) {
    const std::string& digest = image.files(0).sha256();
    if (!std::ranges::contains(seen.missing(), digest, &schema::ChannelFile::sha256)) continue;

    for (const schema::ChannelFile& file : image.files())
      STEPPE_CO_TRY_VOID(co_await download(seen.channel().settings().url(), file, stop));

    STEPPE_CO_TRY(const schema::Image published, co_await images_.admit(digest, "the channel"));
    for (const schema::ImageExtension& extension : published.extensions()) {
      if (extension.size() == 0) co_return endpoint::bad_request("the index lacks its extension " + extension.name());
    }
  }
  core_.duties.wake(server::Duty::kChannel);
  co_return Outcome<>();
}

io::Task<Outcome<>> ChannelFollower::start_rollout(const schema::ChannelRecord& record, std::stop_token stop) {
  schema::RolloutSpec spec = record.settings().rollout();
  spec.set_image(record.index().version());
  STEPPE_CO_TRY_VOID(complete_spec(spec));
  if (!window_is_open(spec, core_.loop.wall())) co_return Outcome<>();

  const int64_t lately = core_.loop.wall().unix_ns - record.settings().interval();
  for (const schema::Rollout& other : stored_rollouts(core_.store.snapshot())) {
    if (other.status() == "paused") co_return endpoint::bad_request("an earlier rollout is paused: resume or abort it");
    if ((is_open(other) && !other.awaits_edge()) || (other.version() == spec.image() && other.end_time() > lately))
      co_return Outcome<>();
  }

  STEPPE_CO_TRY(const std::vector<schema::Image> builds, find_images(core_.store.snapshot(), spec.image()));
  for (const schema::Image& image : builds) {
    const int64_t copies = co_await images_.count_copies(image, {.stop = stop});
    if (std::cmp_less_equal(2 * copies, core_.servers.size())) co_return Outcome<>();
  }

  auto work = [&spec, snapshot = core_.store.snapshot()] { return select_nodes(snapshot, spec); };
  Outcome<Selection> selection = co_await io::run_blocking(core_.loop, std::move(work));
  if (!selection.ok() && selection.error().code() != Code::kExists) co_return selection.error();
  if (!selection.ok() || !has_ready_node(core_.store.snapshot(), *selection)) co_return Outcome<>();

  STEPPE_CO_TRY_VOID(co_await conductor_.start(*std::move(selection), {.stop = stop}));
  co_return Outcome<>();
}

io::Task<Outcome<>> ChannelFollower::advance(std::stop_token stop) {
  const schema::ChannelReply seen = describe_channel(core_.store.snapshot(), core_.loop.wall());
  const schema::ChannelRecord& before = seen.channel();
  core_.metrics.set(telemetry::Metric::kChannelFailing, seen.problem().empty() ? 0 : 1);
  if (std::exchange(logged_, seen.problem()) != seen.problem() && !logged_.empty())
    core_.log.warn("the channel has a problem", {{"problem", logged_}});

  if (before.index().expires() <= core_.loop.wall().unix_ns) co_return Outcome<>();
  if (!std::exchange(try_again_, false) && !before.update_error().empty()) co_return Outcome<>();

  Outcome<> done;
  if (seen.state() == channel_state::kFetching) done = co_await fetch_images(seen, stop);
  if (seen.state() == channel_state::kAvailable && before.settings().policy() == "rollout")
    done = co_await start_rollout(before, stop);

  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await turn_.take({.stop = stop}));
  const std::string& version = before.index().version();
  std::optional<schema::ChannelRecord> record = stored_channel(core_.store.snapshot());
  if (stop.stop_requested() || !record || record->index().version() != version) co_return Outcome<>();

  const std::string error = done.ok() ? "" : std::format("version {}: {}", version, to_utf8(done.error().message()));
  const std::string failed = seen.state() == channel_state::kFailed ? version : "";
  if (record->update_error() == error && record->failed_version() == failed) co_return Outcome<>();

  record->set_update_error(error);
  record->set_failed_version(failed);
  co_return co_await store(&*record);
}

io::Task<void> ChannelFollower::run(std::stop_token stop) {
  return core_.duties.run(server::Duty::kChannel, std::bind_front(&ChannelFollower::follow_channel, this),
                          std::move(stop), [this] { clear_problem(); });
}

io::Task<Outcome<>> ChannelFollower::follow_channel(server::DutyPass& pass) {
  const std::optional<schema::ChannelRecord> record = stored_channel(core_.store.snapshot());
  if (!record) {
    clear_problem();
    co_return Outcome<>();
  }

  // Both leave their errors in the row.
  const int64_t interval = record->settings().interval();
  if (std::abs(core_.loop.wall().unix_ns - record->checked()) >= interval) (void)co_await check_now("", pass.stop);
  (void)co_await advance(pass.stop);

  pass.again_in(Duration(interval));
  co_return Outcome<>();
}

void ChannelFollower::clear_problem() {
  if (logged_.empty()) return;
  core_.metrics.set(telemetry::Metric::kChannelFailing, 0);
  logged_.clear();
}

// ---- Methods ----

io::Task<Outcome<>> ChannelFollower::status(const schema::EmptyRequest& request, const Call& call,
                                            schema::ChannelReply& reply) {
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    reply = describe_channel(snapshot, core_.loop.wall());
    reply.set_revision(settings_revision(snapshot));
    keys.clear();
    uint64_t index = 1;
    for (const std::string_view kind :
         {tables::kChannel.name(), tables::kImages.name(), tables::kRollouts.name(), tables::kMachines.name()}) {
      keys.push_back(state::WatchKey::item(kind, ""));
      index = std::max(index, snapshot.item_index(kind));
    }
    return index;
  };

  schema::QueryMeta meta;
  STEPPE_CO_TRY_VOID(co_await server::answer(core_, request.query(), call, &meta, look));
  *reply.mutable_meta() = std::move(meta);
  co_return Outcome<>();
}

// The last index stays, so another mirror cannot go back behind it.
io::Task<Outcome<>> ChannelFollower::follow(const schema::ChannelRequest& request, const Call& call,
                                            schema::ChannelReply& reply) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await turn_.take(call.deadline()));
  STEPPE_CO_TRY_VOID(check_revision(core_.store.snapshot(), request));
  schema::ChannelRecord record = stored_channel(core_.store.snapshot()).value_or(schema::ChannelRecord());
  const schema::ChannelSettings before = record.settings();
  schema::ChannelSettings& settings = *record.mutable_settings();
  settings = request.settings();
  STEPPE_CO_TRY_VOID(complete_settings(settings));

  // Naming the key that the channel has rotated to must not make a revoked index key valid again.
  if (trim(settings.key()) != trim(before.key()) && trim(settings.key()) != trim(record.keys().key()))
    record.clear_keys();

  // The policy can be changed while the channel is out of reach.
  if (settings.url() != before.url() || trim(settings.key()) != trim(before.key())) {
    STEPPE_CO_TRY_VOID(co_await take_index(record, "", call.deadline().stop));
    record.clear_index_error();
  }
  record.clear_update_error();

  STEPPE_CO_TRY_VOID(co_await store(&record));
  reply = describe_channel(core_.store.snapshot(), core_.loop.wall());
  co_return Outcome<>();
}

io::Task<Outcome<>> ChannelFollower::check(const schema::ChannelRequest& request, const Call& call,
                                           schema::ChannelReply& reply) {
  STEPPE_CO_TRY_VOID(co_await check_now(request.signed_index(), call.deadline().stop));
  reply = describe_channel(core_.store.snapshot(), core_.loop.wall());
  co_return Outcome<>();
}

io::Task<Outcome<>> ChannelFollower::leave(const schema::ChannelRequest& request, const Call& call,
                                           schema::ChannelReply&) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await turn_.take(call.deadline()));
  if (!stored_channel(core_.store.snapshot())) co_return follows_none();
  STEPPE_CO_TRY_VOID(check_revision(core_.store.snapshot(), request));
  co_return co_await store(nullptr);
}

void ChannelFollower::add_methods(endpoint::Dispatcher& dispatcher) {
  const server::LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kChannelStatus>(&ChannelFollower::status);
  methods.add<Method::kChannelFollow>(&ChannelFollower::follow);
  methods.add<Method::kChannelCheck>(&ChannelFollower::check);
  methods.add<Method::kChannelLeave>(&ChannelFollower::leave);
}

}  // namespace steppe::rollout
