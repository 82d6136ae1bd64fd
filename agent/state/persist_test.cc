#include "agent/state/persist.h"

#include <gtest/gtest.h>

#include "agent/state/alloc_codec.h"
#include "agent/state/alloc_encoder.h"
#include "agent/state/alloc_loader.h"
#include "agent/state/row_facts.h"
#include "agent/state/sample_test.h"
#include "agent/state/writer.h"

namespace steppe::state {
namespace {

std::string persisted_bytes(Store& store) {
  PersistWriter writer(store.snapshot());
  std::string out;
  for (std::string chunk; !(chunk = writer.next_chunk()).empty();) out += chunk;
  return out;
}

Result<> install_beside(Store& store, std::string_view bytes) {
  PersistReader reader(store.snapshot());
  STEPPE_TRY_VOID(reader.feed(as_bytes(bytes)));
  STEPPE_TRY(std::unique_ptr<Writer> restored, reader.finish());
  store.install(std::move(restored));
  return {};
}

TEST(PersistReader, SharesWhatDidNotChange) {
  SeededRng rng(1);
  Store leader, behind;
  schema::LogJobRegister job;
  *job.mutable_job() = sample::job("web");
  ASSERT_FALSE(sample::apply(leader, 10, schema::LOG_JOB_REGISTER, job)->refused);
  schema::LogPlanApply plan;
  *plan.mutable_job() = leader.snapshot().job("default", "web")->decode();
  const std::string node = sample::uuid(rng), eval = sample::uuid(rng);
  for (uint64_t i = 0; i < 2; ++i) *plan.add_allocs_updated() = sample::alloc(rng, "web", "group0", i, node, eval);
  ASSERT_FALSE(sample::apply(leader, 11, schema::LOG_PLAN_APPLY, plan)->refused);
  const std::string earlier = persisted_bytes(leader);
  ASSERT_TRUE(install_beside(behind, earlier).ok());
  const auto row = [&](int i) {
    return behind.snapshot().root().allocs.find(*Uuid::parse(plan.allocs_updated(i).id()));
  };
  const AllocRow *same = row(0), *changed = row(1);
  const Placement* placement = changed->placement;

  schema::LogAllocClientUpdate update;
  *update.add_allocs() = sample::running(plan.allocs_updated(1).id(), 5);
  ASSERT_FALSE(sample::apply(leader, 12, schema::LOG_ALLOC_CLIENT_UPDATE, update)->refused);
  const std::string later = persisted_bytes(leader);
  EXPECT_FALSE(install_beside(behind, later.substr(0, later.size() - 1)).ok());
  EXPECT_EQ(persisted_bytes(behind), earlier);
  ASSERT_TRUE(install_beside(behind, later).ok());
  EXPECT_EQ(row(0), same);
  EXPECT_NE(row(1), changed);
  EXPECT_EQ(row(1)->placement, placement);
  behind.reclaim(SIZE_MAX);
  EXPECT_FALSE(row(0)->shared() || placement->shared()) << "the state before is gone";
  EXPECT_EQ(persisted_bytes(behind), later);
}

// The digests that finish() compares cover every byte of both rows.
TEST(PersistReader, CutsAllocsOfEveryShapeToTheSameRows) {
  SeededRng rng(2);
  Store leader, follower;
  schema::LogJobRegister job;
  *job.mutable_job() = sample::job("web");
  ASSERT_FALSE(sample::apply(leader, 10, schema::LOG_JOB_REGISTER, job)->refused);
  schema::LogPlanApply plan;
  *plan.mutable_job() = leader.snapshot().job("default", "web")->decode();
  const std::string node = sample::uuid(rng), eval = sample::uuid(rng);
  for (uint64_t i = 0; i < 500; ++i) {
    schema::Allocation& alloc = *plan.add_allocs_updated();
    alloc = sample::alloc(rng, "web", "group0", i, node, eval);
    const auto sometimes = [&] { return rng.chance(1, 4); };
    if (sometimes()) alloc.set_name("another name");
    if (sometimes()) alloc.set_task_group("gone");
    if (sometimes()) alloc.clear_allocated_resources();
    if (sometimes()) alloc.set_deployment_id(sample::uuid(rng));
    if (sometimes()) alloc.set_previous_allocation(sample::uuid(rng));
    if (sometimes()) alloc.add_preempted_allocations(sample::uuid(rng));
    if (sometimes()) alloc.mutable_deployment_status()->set_healthy(sometimes());
    if (sometimes()) alloc.mutable_deployment_status()->set_canary(true);
    if (sometimes()) alloc.mutable_desired_transition()->set_migrate(true);
    if (sometimes()) alloc.mutable_reschedule_tracker()->add_events();
    if (sometimes()) alloc.mutable_network_status()->set_address("10.0.0.1");
    if (sometimes()) (*alloc.mutable_task_states())["web"].set_state("running");
    if (sometimes()) alloc.clear_metrics();
    if (sometimes()) alloc.mutable_metrics();
    if (!sometimes()) continue;
    schema::NodeScoreMeta& scores = *alloc.mutable_metrics()->add_score_meta_data();
    scores.set_node_id(sometimes() ? "no UUID" : node);
    (*scores.mutable_scores())["a new score"] = sometimes() ? 0 : -0.5;
    if (sometimes()) (*scores.mutable_scores())[std::string(rng.below(256), 'n')] = 1;
    if (sometimes()) scores.set_norm_score(-0.0);
  }
  ASSERT_FALSE(sample::apply(leader, 11, schema::LOG_PLAN_APPLY, plan)->refused);
  const std::string bytes = persisted_bytes(leader);
  ASSERT_TRUE(install_beside(follower, bytes).ok());
  EXPECT_EQ(persisted_bytes(follower), bytes);
  const JobRow& counted = *follower.snapshot().root().jobs.find(job_key("default", "web"));
  EXPECT_TRUE(counted.allocs == 500 && counted.live_allocs == 500);
  for (const schema::Allocation& alloc : plan.allocs_updated()) {
    const AllocId id = *AllocId::parse(alloc.id());
    const AllocRow& row = *follower.snapshot().root().allocs.find(id);
    WireOut direct;
    encode_alloc(row, direct);
    EXPECT_EQ(direct.bytes(), encode(decode_alloc(row)));
    CutBuffers scratch;
    const std::optional<EncodedAlloc> cut = cut_alloc(direct.bytes(), *row.placement->spec, scratch);
    const auto& scores = alloc.metrics().score_meta_data();
    EXPECT_EQ(cut.has_value(), scores.empty() || scores.rbegin()->node_id() != "no UUID");
    const std::optional<AllocId> replaced = replaced_alloc(*follower.snapshot().alloc(id));
    EXPECT_EQ(replaced ? replaced->text() : "", alloc.previous_allocation());
    if (!cut) continue;
    cut->row->placement = Reclaimer::retain(cut->placement);
    follower.writer().reclaimer().release(Reclaimer::retain(cut->row));
  }
}

std::vector<Posting> postings_in(const Postings& index) {
  std::vector<Posting> out;
  for (auto at = index.first(); at.valid(); at.next()) out.push_back(at.key());
  return out;
}

TEST(AllocLoader, BuildsWhatSingleInsertsBuildAlsoOutOfOrder) {
  SeededRng rng(3);
  Store store;
  schema::LogJobRegister job;
  *job.mutable_job() = sample::job("web");
  ASSERT_FALSE(sample::apply(store, 10, schema::LOG_JOB_REGISTER, job)->refused);
  schema::LogPlanApply plan;
  *plan.mutable_job() = store.snapshot().job("default", "web")->decode();
  const std::array owners{sample::uuid(rng), sample::uuid(rng), sample::uuid(rng)};
  for (uint64_t i = 0; i < 1500; ++i) {
    schema::Allocation& alloc = *plan.add_allocs_updated();
    alloc = sample::alloc(rng, "web", "group0", i, owners[i % 3], owners[i % 2]);
    if (i % 5 == 0) alloc.set_deployment_id(owners[i % 3]);
  }
  ASSERT_FALSE(sample::apply(store, 11, schema::LOG_PLAN_APPLY, plan)->refused);

  std::vector<AllocRow*> rows;
  const auto& allocs = store.writer().root().allocs;
  for (auto at = allocs.keys.first(); at.valid(); at.next())
    rows.push_back(const_cast<AllocRow*>(allocs.at(at.value())));
  std::swap(rows[1200], rows[1210]);
  rows[1300] = rows[1299];

  Writer single(Writer::Start::kEmpty), bulk(Writer::Start::kEmpty);
  AllocLoader loader(bulk);
  for (AllocRow* row : rows) {
    single.put_alloc(row);
    loader.add(row);
  }
  loader.flush();

  EXPECT_EQ(bulk.root().digests, single.root().digests);
  EXPECT_EQ(bulk.root().allocs.size(), 1499u);
  for (const AllocRow* row : rows) EXPECT_EQ(bulk.root().allocs.find(row->placement->id), row);
  for (auto index : {&Root::allocs_by_node, &Root::allocs_by_job, &Root::allocs_by_eval, &Root::allocs_by_deployment})
    EXPECT_EQ(postings_in(bulk.root().*index), postings_in(single.root().*index));
}

}  // namespace
}  // namespace steppe::state
