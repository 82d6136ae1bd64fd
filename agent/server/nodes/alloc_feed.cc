#include "agent/server/nodes/alloc_feed.h"

#include <algorithm>
#include <span>
#include <vector>

#include "agent/model/alloc_list.h"
#include "agent/schema/nodes.pb.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/nodes/node_drains.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/state/row_facts.h"

namespace steppe::server {
namespace {

constexpr Duration kFeedAnswerCost = Duration(std::chrono::seconds(1)) / FeedPace::kPerSecond;
constexpr Duration kFeedBurst = FeedPace::kBurst * kFeedAnswerCost;
constexpr size_t kFeedBytes = 512 << 10;  // after so many, a reply only names the allocs

void add_changed(std::span<const state::AllocView> allocs, schema::AllocChangesReply& reply) {
  std::vector<const void*> jobs;
  size_t bytes = 0;
  for (const state::AllocView& alloc : allocs) {
    schema::ChangedAlloc& changed = *reply.add_changed();
    changed.set_id(alloc.id().text());
    changed.set_index(alloc.alloc_modify_index());
    if (bytes >= kFeedBytes) continue;

    changed.set_job(static_cast<size_t>(std::ranges::find(jobs, alloc.job().identity()) - jobs.begin()));
    if (changed.job() == jobs.size()) {
      jobs.push_back(alloc.job().identity());
      // A large job is not counted whole: its allocs gain the most from sharing it.
      bytes += std::min(reply.add_jobs()->assign(alloc.job().encoded()).size(), kFeedBytes / 2);
    }
    changed.set_alloc(state::encode_for_node(alloc));
    bytes += changed.alloc().size();
  }
}

void fill_changes(const state::Snapshot& snapshot, const NodeId& node, uint64_t since,
                  schema::AllocChangesReply& reply) {
  reply.clear_changed();
  reply.clear_jobs();
  reply.clear_migrate_tokens();

  const uint64_t restored = snapshot.restored_index();
  std::vector<state::AllocView> changed;
  uint64_t digest = 0;
  for (const state::AllocView& alloc : snapshot.allocs_by_node(node)) {
    digest += model::listed_alloc_term(alloc.id(), std::max(alloc.alloc_modify_index(), restored));
    if (alloc.alloc_modify_index() > since && restored <= since) changed.push_back(alloc);

    if (std::string token = disk_token_for(snapshot, alloc); !token.empty()) {
      (*reply.mutable_migrate_tokens())[alloc.id().text()] = std::move(token);
      digest += model::disk_token_term(alloc.id());
    }
  }
  reply.set_digest(digest);
  add_changed(changed, reply);
}

}  // namespace

Duration FeedPace::backlog_at(MonoTime now) const { return std::max(backlog_ - (now - counted_at_), Duration::zero()); }

void FeedPace::count_answer(MonoTime now) {
  backlog_ = std::min(backlog_at(now) + kFeedAnswerCost, kFeedBurst + kLongest);
  counted_at_ = now;
}

Duration FeedPace::delay(MonoTime now) const { return std::max(backlog_at(now) - kFeedBurst, Duration::zero()); }

io::Task<endpoint::Outcome<>> AllocFeed::changes(const schema::AllocChangesRequest& request, const endpoint::Call& call,
                                                 schema::AllocChangesReply& reply) {
  // Only a node that has just had an answer asks: the first news after a quiet time is never late.
  if (const Duration delay = pace_.delay(core_.loop.now()); delay > Duration::zero())
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(core_.loop, delay, call.deadline().stop));

  const uint64_t since = request.query().min_query_index();
  uint64_t index = 0;
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> endpoint::Outcome<uint64_t> {
    STEPPE_TRY(const state::NodeView node, node_of_request(snapshot, request.node_id(), request.secret_id()));
    fill_changes(snapshot, node.id(), since, reply);
    index = snapshot.index();

    // The digest ends the wait, and not the index.
    if (reply.digest() == request.digest()) keys = {state::WatchKey::allocs_of_node(node.id())};
    return since;
  };
  STEPPE_CO_TRY_VOID(co_await answer(core_, request.query(), call, reply.mutable_meta(), look));

  set_meta(core_, index, reply.mutable_meta());
  pace_.count_answer(core_.loop.now());
  co_return endpoint::Outcome<>();
}

void AllocFeed::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<endpoint::Method::kNodeAllocChanges>(&AllocFeed::changes);
}

}  // namespace steppe::server
