#include "agent/fleets/comparison.h"

#include <algorithm>

namespace steppe::fleets {
namespace {

constexpr Duration kOutageSpan = std::chrono::minutes(10);

bool fails_now(const schema::DeviceRecord& record) { return is_troubled(record) || !record.broken().empty(); }

bool is_suspect(const schema::DeviceRecord& record) {
  return record.probation().last_crash() != 0 || !record.probation().doubt().empty();
}

}  // namespace

std::optional<uint64_t> working_version(const std::vector<state::AllocView>& allocs) {
  std::map<std::string, state::AllocView> newest;  // by instance
  for (const state::AllocView& alloc : allocs) newest.insert_or_assign(alloc.name(), alloc);

  std::optional<uint64_t> version;
  for (const auto& [name, alloc] : newest) {
    if (alloc.desired_status() != state::DesiredStatus::kRun || (alloc.terminal() && !has_failed(alloc))) continue;

    const bool runs = alloc.client_status() == state::ClientStatus::kRunning;
    if (has_failed(alloc) || !alloc.healthy().value_or(runs && !awaits_verdict(alloc))) return std::nullopt;
    if (version.value_or(alloc.job().version()) != alloc.job().version()) return std::nullopt;
    version = alloc.job().version();
  }
  return version;
}

void note_trouble(const schema::DeviceRecord& before, WallTime now, schema::DeviceRecord& record) {
  if (record.good_version() != before.good_version()) {
    record.clear_trouble_began();
    record.clear_trouble_ended();
  } else if (fails_now(record) != fails_now(before)) {
    if (fails_now(record)) record.set_trouble_began(now.unix_ns);
    else record.set_trouble_ended(now.unix_ns);
  }
}

Comparison::Comparison(const state::Snapshot& snapshot, const Fleet& fleet, WallTime now) : fleet_(fleet) {
  for (const auto& [id, record] : fleet.records()) {
    const schema::DeviceFailure& failure = record.failure();
    if (failure.late() && !failure.is_control() && failure.blame() != schema::DeviceFailure::DEVICE)
      ++versions_[failure.version()].confirmed;

    const auto node = snapshot.node(id);
    if (!node || node->status() != state::NodeStatus::kReady || !record.has_good_version()) continue;

    if (failure.is_control() && failure.blame() == schema::DeviceFailure::UNDECIDED) {
      const bool has_returned = working_version(fleet.allocs().at(id)) == record.good_version() && !is_troubled(record);
      ++(has_returned ? versions_[failure.version()].returned : versions_[failure.version()].returning);
    }

    Counts& counts = versions_[record.good_version()];
    if (is_suspect(record)) ++counts.suspects;
    if (!record.probation().doubt().empty()) ++counts.doubted;

    // A device that has long been failing says nothing of an outage.
    const bool is_new = record.trouble_began() != 0 && now - WallTime{record.trouble_began()} <= kOutageSpan;
    Sample& sample = record.has_probation() && !record.probation().excused() ? counts.on_probation : counts.settled;
    if (is_new || !fails_now(record)) ++sample.devices;
    if (is_new)
      sample.troubled_until.push_back(fails_now(record) ? INT64_MAX
                                                        : std::max(record.trouble_began(), record.trouble_ended()));
  }

  for (auto& [version, counts] : versions_) {
    std::ranges::sort(counts.settled.troubled_until);
    std::ranges::sort(counts.on_probation.troubled_until);
  }
}

uint64_t Comparison::Sample::troubled_since(int64_t unix_ns) const {
  return static_cast<uint64_t>(troubled_until.end() - std::ranges::lower_bound(troubled_until, unix_ns));
}

const Comparison::Counts& Comparison::of(uint64_t version) const {
  static const Counts none;
  const auto found = versions_.find(version);
  return found == versions_.end() ? none : found->second;
}

// Devices that have just gone offline still count as online, so a quarter of a larger fleet is enough.
bool Comparison::is_outage(uint64_t version) const {
  const schema::Job* job = fleet_.version(version);
  const int64_t since = job == nullptr ? 0 : job->submit_time();

  uint64_t devices = 0, troubled = 0;
  for (const auto& [other, counts] : versions_) {
    devices += counts.settled.devices + (other == version ? 0 : counts.on_probation.devices);
    troubled +=
        counts.settled.troubled_since(since) + (other == version ? 0 : counts.on_probation.troubled_since(since));
  }
  return troubled > 0 && (troubled < 3 ? 2 : 4) * troubled >= devices;
}

bool Comparison::needs_control(uint64_t version, const schema::DeviceRecord& own) const {
  const Counts& counts = of(version);
  return counts.returned + counts.confirmed == 0 && counts.suspects > (is_suspect(own) ? 1U : 0U);
}

}  // namespace steppe::fleets
