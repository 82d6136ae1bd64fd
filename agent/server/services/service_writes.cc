#include "agent/server/services/service_writes.h"

#include <google/protobuf/util/message_differencer.h>

#include <ranges>

#include "agent/server/services/service_rows.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

// A larger report has an entry to itself.
constexpr size_t kMaxSharedReportBytes = 256 << 10;

ItemBatch writes_of_changed(const state::Snapshot& snapshot, ServiceWrites::Sets sets) {
  ItemBatch batch;
  for (auto& [id, set] : sets) {
    const auto old = stored_services(snapshot, id);
    set.set_create_index(old ? old->create_index() : 0);
    set.set_modify_index(old ? old->modify_index() : 0);
    if (old ? google::protobuf::util::MessageDifferencer::Equals(*old, set) : set.services().empty()) continue;
    add_services_write(batch, std::move(set));
  }
  return batch;
}

}  // namespace

void add_services_write(ItemBatch& batch, schema::ServiceSet set) {
  set.clear_create_index();
  set.clear_modify_index();
  if (set.services().empty()) batch.erase(tables::kServices, set.id());
  else batch.put(tables::kServices, set.id(), set);
}

struct ServiceWrites::Report {
  Sets sets;
  endpoint::Outcome<uint64_t> index = uint64_t{0};
};

ServiceWrites::ServiceWrites(Core& core)
    : core_(core),
      batcher_(core.loop, {.weight = kMaxSharedReportBytes}, std::bind_front(&ServiceWrites::commit, this)) {}

io::Task<endpoint::Outcome<uint64_t>> ServiceWrites::store(Sets sets) {
  size_t bytes = 0;
  for (const auto& [id, set] : sets) bytes += set.ByteSizeLong();

  Report report{.sets = std::move(sets)};
  co_await batcher_.run(report, bytes);
  co_return std::move(report.index);
}

io::Task<void> ServiceWrites::commit(std::span<Report* const> reports) {
  // merge() keeps the set that is there, so the last report of an id counts.
  Sets sets;
  for (Report* report : reports | std::views::reverse) sets.merge(report->sets);

  ItemBatch batch = writes_of_changed(core_.store.snapshot(), std::move(sets));
  if (batch.empty()) co_return;

  const endpoint::Outcome<uint64_t> index = co_await batch.commit(core_);
  for (Report* report : reports) report->index = index;
}

}  // namespace steppe::server
