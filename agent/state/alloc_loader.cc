#include "agent/state/alloc_loader.h"

#include <algorithm>

#include "agent/state/entry.h"

namespace steppe::state {

void AllocLoader::add(AllocRow* row) {
  const Placement& placed = *row->placement;
  if (highest_ && placed.id <= *highest_) {
    if (const AllocRow* old = writer_.root().allocs.find(placed.id)) tally(*old, -1);
    tally(*row, +1);
    flush();
    writer_.put_alloc(row);
    return;
  }
  highest_ = placed.id;

  const uint32_t ordinal = writer_.alloc_ordinals_.take();
  writer_.root().allocs.keys.append(writer_.reclaimer(), placed.id, ordinal);
  writer_.root().allocs.rows.set(writer_.reclaimer(), ordinal, row);
  writer_.digest(Table::kAllocs) += row->digest;
  writer_.count_usage(*row, +1);

  noted_.push_back({.spec = placed.spec,
                    .node = owner_of(placed.node_id),
                    .eval = owner_of(placed.eval_id),
                    .deployment = owner_of(placed.deployment_id),
                    .ordinal = ordinal,
                    .deployed = !placed.deployment_id.nil(),
                    .live = !row->terminal()});
  constexpr size_t kAtOnce = 32 << 10;
  if (noted_.size() == kAtOnce) gather();
}

// Many allocs for one map at a time: between single ones, the snapshot's bytes push the maps out of the cache.
void AllocLoader::gather() {
  for (const Noted& one : noted_) by_node_[one.node].push_back(one.ordinal);
  for (const Noted& one : noted_) by_job_[owner_of(one.spec->ns, one.spec->id)].push_back(one.ordinal);
  for (const Noted& one : noted_) by_eval_[one.eval].push_back(one.ordinal);
  for (const Noted& one : noted_) {
    if (one.deployed) by_deployment_[one.deployment].push_back(one.ordinal);
  }

  for (const Noted& one : noted_) {
    Tally& sum = tallies_[one.spec];
    ++sum.all;
    if (one.live) ++sum.live;
  }
  noted_.clear();
}

void AllocLoader::tally(const AllocRow& row, int sign) {
  Tally& sum = tallies_[row.placement->spec];
  sum.all += sign;
  if (!row.terminal()) sum.live += sign;
}

// Counts are derived and outside of the digest: the rows are changed where they lie.
void AllocLoader::count_for_jobs() {
  Root without_allocs = writer_.root();
  without_allocs.allocs_by_job = {};
  const auto& jobs = without_allocs.jobs;
  for (auto at = jobs.keys.first(); at.valid(); at.next())
    count_rows(without_allocs, const_cast<JobRow&>(*jobs.at(at.value())));

  for (const auto& [spec, sum] : tallies_) {
    auto* job = const_cast<JobRow*>(jobs.find(job_key(spec->ns, spec->id)));
    if (job == nullptr) continue;
    job->allocs += sum.all;
    job->live_allocs += sum.live;
  }
}

void AllocLoader::flush() {
  gather();

  Root& root = writer_.root();
  write_index(by_node_, root.allocs_by_node);
  write_index(by_job_, root.allocs_by_job);
  write_index(by_eval_, root.allocs_by_eval);
  write_index(by_deployment_, root.allocs_by_deployment);
}

void AllocLoader::write_index(Gathered& gathered, Postings& index) {
  std::vector<uint64_t> owners;
  owners.reserve(gathered.size());
  for (const auto& [owner, ordinals] : gathered) owners.push_back(owner);
  std::ranges::sort(owners);

  for (const uint64_t owner : owners) {
    const auto entry = gathered.extract(owner);
    for (const uint32_t ordinal : entry.mapped()) index.append(writer_.reclaimer(), Posting::of(owner, ordinal));
  }
}

}  // namespace steppe::state
