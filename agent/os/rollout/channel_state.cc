#include "agent/os/rollout/channel_state.h"

#include <algorithm>
#include <format>

#include "agent/os/rollout/channel_index.h"
#include "agent/os/rollout/profile_rows.h"
#include "agent/os/rollout/rows.h"
#include "agent/os/rollout/rules.h"
#include "agent/state/tables/tables.h"
#include "init/upgrade/version.h"

namespace steppe::rollout {
namespace {

bool went_wrong(const schema::Rollout& rollout) {
  const auto any = [&](const char* phase) { return rollout.nodes().contains(phase) && rollout.nodes().at(phase) > 0; };
  return rollout.status() != "complete" || any("reverted") || any("lost");
}

bool is_published(const state::Snapshot& snapshot, const schema::ChannelImage& image) {
  schema::Image stored;
  const auto lacks_file = [](const schema::ImageExtension& one) { return one.size() == 0; };
  return tables::kImages.read(snapshot, image.files(0).sha256(), stored) &&
         std::ranges::none_of(stored.extensions(), lacks_file);
}

std::string_view state_of_update(const state::Snapshot& snapshot, const schema::ChannelReply& so_far, bool behind) {
  const std::string& version = so_far.channel().index().version();
  const std::vector<schema::Rollout> rollouts = stored_rollouts(snapshot);
  const auto last = std::ranges::find(rollouts, version, &schema::Rollout::version);

  if (last != rollouts.end() && is_open(*last)) return channel_state::kRollingOut;
  if (!behind) return channel_state::kCurrent;
  if (last != rollouts.end() ? went_wrong(*last) : so_far.channel().failed_version() == version)
    return channel_state::kFailed;
  return so_far.missing().empty() ? channel_state::kAvailable : channel_state::kFetching;
}

}  // namespace

std::optional<schema::ChannelRecord> stored_channel(const state::Snapshot& snapshot) {
  schema::ChannelRecord record;
  if (!tables::kChannel.read(snapshot, kChannelRow, record)) return std::nullopt;
  return record;
}

std::set<std::string> architectures_behind(const state::Snapshot& snapshot, const std::string& version) {
  std::set<std::string> behind;
  const std::vector<schema::Profile> profiles = stored_profiles(snapshot);
  const std::vector<Layer> layers = target_layers(profiles);

  each_machine(snapshot, [&](const KnownMachine& machine) {
    const schema::MachineReport& report = machine.report;
    const bool follows = (report.has_slots() || !report.boot_macs().empty()) && image_layer(layers, machine) == nullptr;
    if (follows && upgrade::compare_versions(report.version(), version) < 0) behind.insert(report.arch());
  });
  return behind;
}

schema::ChannelReply describe_channel(const state::Snapshot& snapshot, WallTime now) {
  schema::ChannelReply out;
  const std::optional<schema::ChannelRecord> record = stored_channel(snapshot);
  if (!record) return out;

  *out.mutable_channel() = *record;
  out.set_state(std::string(channel_state::kWaiting));
  if (!record->has_index()) return out;

  const schema::ChannelIndex& index = record->index();
  bool behind = false;
  for (const std::string& arch : architectures_behind(snapshot, index.version())) {
    const auto image = std::ranges::find(index.images(), arch, &schema::ChannelImage::arch);
    if (image == index.images().end()) {
      out.set_problem(std::format("the channel has no image for the {} machines", arch));
      continue;
    }
    behind = true;
    if (!is_published(snapshot, *image)) out.mutable_missing()->MergeFrom(image->files());
  }
  out.set_state(std::string(state_of_update(snapshot, out, behind)));

  // The weightiest last.
  if (out.state() == channel_state::kFailed)
    out.set_problem(
        std::format("the rollout of {} failed or was aborted, and is not repeated automatically", index.version()));
  if (!record->update_error().empty()) out.set_problem(record->update_error());
  if (const Result<> valid = check_succession({}, index, now); !valid.ok()) out.set_problem(valid.error().message());
  if (!record->index_error().empty()) out.set_problem(record->index_error());
  return out;
}

}  // namespace steppe::rollout
