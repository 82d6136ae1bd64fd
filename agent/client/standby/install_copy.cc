// The part of HomeCopies that checks a copy and installs it.
#include <algorithm>
#include <filesystem>
#include <format>

#include "agent/client/standby/home_copies.h"
#include "agent/client/standby/installation.h"
#include "agent/client/standby/paused_tasks.h"
#include "agent/client/standby/stored_copy.h"
#include "agent/client/volumes/copy_records.h"
#include "agent/client/volumes/data_paths.h"
#include "agent/model/group_data.h"
#include "agent/volumes/offers.h"
#include "agent/volumes/standby.h"

namespace steppe::client {
namespace {

// (blocks)
Result<schema::MomentManifest> with_real_targets(schema::MomentManifest manifest, const VolumeSettings& settings) {
  for (schema::MomentVolume& volume : *manifest.mutable_volumes()) {
    schema::HomeData& data = *volume.mutable_data();
    if (data.kind() == model::kHostPath || !volume.bound_path().empty()) {
      STEPPE_TRY(*data.mutable_path(), resolve_host_path(settings, data.path()));
      continue;
    }

    std::error_code failed;
    const std::string real = std::filesystem::weakly_canonical(data.path(), failed);
    if (failed) return Error::from_errno(failed.value(), "resolve " + data.path());
    data.set_path(real);
  }
  return manifest;
}

// Only the kind and the name of the data count here. The rest was true on the node that the copy is from.
Result<schema::HomeData> place_on_node(const NodeLink& node, std::string_view space,
                                       const schema::MomentVolume& volume) {
  schema::HomeData data, asked;
  data.set_kind(volume.data().kind());
  data.set_name(volume.data().name());
  asked.set_kind(volume.bound_path().empty() ? data.kind() : model::kHostPath);
  asked.set_name(volume.bound_path().empty() ? data.name() : volume.bound_path());
  STEPPE_TRY(*data.mutable_path(), data_path(node, space, asked));

  const auto* offer = volumes::find_own_offer(*node.client->context.node, space, data.name());
  if (data.kind() == model::kHostVolume && offer != nullptr) data.set_volume_id(offer->id());
  return data;
}

// (blocks) Only a refresh names its moment. A failover takes a partial copy only if it says so.
Result<copy_files::Copy> find_and_check(const std::string& directory, const schema::StandbyOrder& order,
                                        copy_files::Depth depth, const std::stop_token& stop) {
  // The installation may have used the copy up.
  STEPPE_TRY(const schema::CopyInstallation record, copy_files::read_installation(directory));
  if (record.committed() && record.id() == order.id()) return copy_files::Copy{record.moment()};

  STEPPE_TRY(copy_files::Copy copy, copy_files::find_copy(directory, order.choice().generation()));
  if (!copy.manifest.left_out().empty() && !order.choice().partial() && !order.has_moment())
    return Error(Code::kDenied, "its copy is partial: " + copy.manifest.left_out(0).error());
  if (order.choice().damaged()) return copy;

  const std::set<std::string> trees(copy.trees.begin(), order.has_moment() ? copy.trees.begin() + 1 : copy.trees.end());
  for (const std::string& tree : trees)
    STEPPE_TRY_VOID(copy_files::check_copy(std::format("{}/{}", directory, tree), depth, stop));
  return copy;
}

}  // namespace

io::Task<Result<>> HomeCopies::settle(std::string directory) {
  if (!unsettled_.contains(directory)) co_return Result<>();

  auto work = std::bind_front(copy_files::settle_installation, directory,
                              ReplacedFiles{node_.loop, node_.settings.volumes_dir});
  STEPPE_CO_TRY_VOID(co_await disk_of(directory).run(std::move(work), {.stop = node_.client->stop}));
  unsettled_.erase(directory);
  co_await reload(directory);
  co_return Result<>();
}

io::Task<Result<copy_files::Copy>> HomeCopies::checked_copy(schema::StandbyOrder order, std::stop_token stop) {
  const std::string directory = directory_of(order.instance());
  (void)co_await settle(directory);  // copy_files::install() refuses what stays unsettled.

  // A failover asks again and again while it waits for the old allocations.
  const bool is_for_use = order.has_choice() || order.verb() == volumes::standby_order::kInstall;
  const bool reads_all = is_for_use && kept_[directory].checked_for != order.id();
  auto check = std::bind_front(find_and_check, directory, order,
                               reads_all ? copy_files::Depth::kChecksums : copy_files::Depth::kTally, stop);
  Result<copy_files::Copy> copy = co_await disk_of(directory).run(std::move(check), {.stop = stop});
  if (copy.ok() && is_for_use) kept_[directory].checked_for = order.id();
  if (copy.ok()) co_return copy;

  co_await reload(directory);
  const std::string& name = order.instance().name();
  if (copy.error().code() == Code::kCorrupt)
    co_return copy.error().wrap(std::format("its copy of {} is damaged", name));
  if (copy.error().code() != Code::kNotFound) co_return copy;
  co_return Error(Code::kNotFound, std::format("it has no {} of {}",
                                               order.choice().generation().empty() ? "copy" : "such generation", name));
}

io::Task<Result<schema::MomentManifest>> HomeCopies::inspect(schema::StandbyOrder order, std::stop_token stop) {
  STEPPE_CO_TRY(const auto turn, co_await copy_turns_.take(directory_of(order.instance()), {.stop = stop}));
  STEPPE_CO_TRY(copy_files::Copy copy, co_await checked_copy(order, stop));
  if (!order.has_choice()) co_return std::move(copy.manifest);

  // The job is stopped next, so files in the way are refused now. Host paths, and volumes that do not exist yet or
  // belong to a move or import, are left to install().
  copy_files::Installation installation{.id = order.id(), .replace = order.replace()};
  for (const schema::MomentVolume& volume : copy.manifest.volumes()) {
    Result<schema::HomeData> place = place_on_node(node_, order.instance().namespace_(), volume);
    const bool is_host_path = volume.data().kind() == model::kHostPath || !volume.bound_path().empty();
    if (!place.ok() || is_host_path) continue;

    const auto is_on_it = [&](const VolumeHold& hold) { return uses_.overlap(place->path(), hold.path); };
    if (std::ranges::none_of(host_.copy_records().holds(), is_on_it) && host_.check_no_import(place->path()).ok())
      installation.places.push_back(*std::move(place));
  }

  const std::string directory = directory_of(order.instance());
  auto check = std::bind_front(copy_files::check_way_is_free, directory, std::move(installation));
  STEPPE_CO_TRY_VOID(co_await disk_of(directory).run(std::move(check), {.stop = stop}));
  co_return std::move(copy.manifest);
}

io::Task<Result<HomeCopies::Installed>> HomeCopies::install(schema::StandbyOrder order, std::stop_token stop) {
  const std::string directory = directory_of(order.instance());
  STEPPE_CO_TRY(const auto turn, co_await copy_turns_.take(directory, {.stop = stop}));
  copy_files::Installation installation{.id = order.id()};
  STEPPE_CO_TRY(installation.copy, co_await checked_copy(order, stop));

  schema::MomentManifest here = installation.copy.manifest;
  for (schema::MomentVolume& volume : *here.mutable_volumes()) {
    STEPPE_CO_TRY(*volume.mutable_data(), place_on_node(node_, order.instance().namespace_(), volume));
  }
  auto resolve = std::bind_front(with_real_targets, here, node_.settings);
  STEPPE_CO_TRY(here, co_await disk_of(directory).run(std::move(resolve), {.stop = stop}));

  std::vector<std::string> paths;
  for (const schema::MomentVolume& volume : here.volumes()) {
    installation.places.push_back(volume.data());
    paths.push_back(volume.data().path());
  }
  co_await uses_.resolve_links(paths, stop);
  STEPPE_CO_TRY(const std::set<RunningTask> users, tasks_using(node_, uses_, paths, PathUse::Reach::kInside));
  if (!users.empty()) {
    co_return Error(Code::kExists,
                    std::format("allocation {:.8} uses the volumes: stop its job first", users.begin()->alloc_id));
  }

  // The volumes of an installation that could not be settled are reserved already.
  CopyRecords& records = host_.copy_records();
  Reservations reserved = unsettled_.contains(directory) ? unsettled_.at(directory) : Reservations();
  std::vector<std::string> retired;
  for (const schema::HomeData& data : installation.places) {
    STEPPE_CO_TRY_VOID(host_.check_no_import(data.path()));
    if (auto key = records.retired_copy_at(data.path())) retired.push_back(*std::move(key));
    if (std::ranges::any_of(reserved, [&](const auto& one) { return one->path() == data.path(); })) continue;
    if (std::ranges::any_of(paths, [&](const auto& outer) { return data.path().starts_with(outer + "/"); })) continue;
    STEPPE_CO_TRY(reserved.emplace_back(), records.reserve_to_replace(data.name(), data.path()));
  }
  unsettled_[directory] = std::move(reserved);
  note_use(directory);

  // What a move has left behind is known to be outdated.
  installation.replace = order.replace() || retired.size() == paths.size();
  auto work = std::bind_front(copy_files::install, directory, installation,
                              ReplacedFiles{node_.loop, node_.settings.volumes_dir}, stop);
  Result<std::vector<std::string>> notes = co_await disk_of(directory).run(std::move(work), {.stop = stop});
  const Result<> settled = co_await settle(directory);
  if (!notes.ok()) co_return notes.error();
  STEPPE_CO_TRY_VOID(Result<>(settled));

  for (std::string& key : retired) STEPPE_CO_TRY_VOID(co_await records.forget(std::move(key)));
  co_return Installed{std::move(installation.places), *std::move(notes)};
}

}  // namespace steppe::client
