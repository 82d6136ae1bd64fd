#include "agent/server/jobs/tag_lookups.h"

#include <algorithm>
#include <format>

#include "agent/scheduler/feasibility.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/state/edge/edge_nodes.h"

namespace steppe::server {
namespace {

constexpr size_t kNodesForOneTag = 3, kMostNodesDecodedForTags = 200, kTagLookupsAtOnce = 8;
constexpr Duration kAllTagLookups = std::chrono::seconds(15);

struct TagLookups {
  Core& core;
  endpoint::Caller* nodes;
  std::vector<TagQuestion>& questions;
  io::Deadline deadline;
  size_t next = 0;
};

// The first node that answers decides, so a registry that is down is waited for once.
io::Task<void> ask_about_tag(TagLookups& lookups, TagQuestion& question) {
  question.answer.set_failure("no ready node of the job's pool and datacenters has its driver");
  if (lookups.nodes == nullptr) co_return;

  for (const auto& [node_id, alloc_id] : question.nodes) {
    question.request.set_node_id(node_id);
    question.request.set_alloc_id(alloc_id);
    const endpoint::CallContext context{
        .home = &lookups.core.loop, .peer = {.role = endpoint::CertificateRole::kServer}, .deadline = lookups.deadline};
    const auto reply =
        co_await lookups.nodes->call<endpoint::Method::kClientContainersLookUpTag>(question.request, context);
    if (reply.ok()) {
      question.answer = **reply;
      question.is_answered = true;
      if (!question.answer.failure().empty())
        *question.answer.mutable_failure() += std::format(" (asked by node {:.8})", node_id);
      co_return;
    }
    question.answer.set_failure(std::format("node {:.8} does not answer: {}", node_id, reply.error().message()));
    if (lookups.core.loop.now() >= lookups.deadline.at) co_return;  // The next node is not to blame.
  }
}

io::Task<void> ask_waiting_tags(TagLookups& lookups) {
  while (lookups.next < lookups.questions.size()) co_await ask_about_tag(lookups, lookups.questions[lookups.next++]);
}

}  // namespace

LookupNodes::LookupNodes(const state::Snapshot& snapshot, const schema::Job& job) : snapshot_(snapshot), job_(job) {
  for (const state::AllocView& alloc : snapshot.allocs_by_job(job.namespace_(), job.id(), state::Incarnation::kCurrent))
    allocs_[std::string(alloc.task_group())].push_back(alloc);

  const auto rank = [](const state::AllocView& alloc) {
    return std::pair(alloc.client_status() == state::ClientStatus::kRunning, alloc.create_index());
  };
  for (auto& [group, allocs] : allocs_) std::ranges::stable_sort(allocs, std::greater(), rank);
}

std::optional<state::NodeView> LookupNodes::admitted(size_t position) {
  if (position >= admitted_.size() && unread_) {
    const NodeId first = *std::exchange(unread_, std::nullopt);
    snapshot_.each_node(first, state::Order::kForward, [&](const state::NodeView& node) {
      if (position < admitted_.size()) unread_ = node.id();
      else if (node.status() == state::NodeStatus::kReady &&
               scheduler::job_admits(job_, node.datacenter(), node.pool()))
        (state::is_edge(node) || !node.placeable() ? admitted_last_ : admitted_).push_back(node);
      return !unread_;
    });
    if (!unread_) admitted_.insert(admitted_.end(), admitted_last_.begin(), admitted_last_.end());
  }
  return position < admitted_.size() ? std::optional(admitted_[position]) : std::nullopt;
}

// Past the limit every node counts as fitting, since nodes mostly reach the same registries.
bool LookupNodes::fits(const state::NodeView& node, const schema::TaskGroup& group, const schema::Task& task) {
  if (job_.constraints().empty() && group.constraints().empty() && task.constraints().empty()) return true;
  if (++decoded_nodes_ > kMostNodesDecodedForTags) return true;

  const schema::Node whole = node.decode();
  const auto holds = [&](const schema::Constraint& constraint) { return checker_.check(constraint, whole); };
  return std::ranges::all_of(job_.constraints(), holds) && std::ranges::all_of(group.constraints(), holds) &&
         std::ranges::all_of(task.constraints(), holds);
}

std::vector<std::pair<std::string, std::string>> LookupNodes::for_task(const schema::TaskGroup& group,
                                                                       const schema::Task& task, Need need) {
  std::vector<std::pair<std::string, std::string>> chosen;
  const auto choose = [&](const state::NodeView& node, const std::string& alloc_id) {
    const std::string id = node.id().text();
    const bool is_new = std::ranges::none_of(chosen, [&](const auto& other) { return other.first == id; });
    if (is_new && chosen.size() < kNodesForOneTag) chosen.emplace_back(id, alloc_id);
  };

  for (const state::AllocView& alloc : allocs_[group.name()]) {
    const auto node = snapshot_.node(alloc.node_id());
    if (!node || node->status() != state::NodeStatus::kReady) continue;
    if (need == Need::kAlloc) choose(*node, alloc.id().text());
    else if (!alloc.terminal() && !state::is_edge(*node)) choose(*node, "");
    if (chosen.size() == kNodesForOneTag) break;
  }

  const std::string driver = "driver." + task.driver();
  for (const bool must_fit : {true, false}) {
    for (size_t position = 0; chosen.size() < kNodesForOneTag; ++position) {
      const std::optional<state::NodeView> node = admitted(position);
      if (!node) break;
      if (!state::node_attribute(*node, driver).empty() && (!must_fit || fits(*node, group, task))) choose(*node, "");
    }
  }
  return chosen;
}

io::Task<void> ask_about_tags(Core& core, endpoint::Caller* nodes, std::vector<TagQuestion>& questions,
                              std::stop_token stop) {
  TagLookups lookups{core, nodes, questions, io::Deadline::in(core.loop, kAllTagLookups, std::move(stop))};
  io::Scope scope(core.loop);
  for (size_t i = 0; i < std::min(questions.size(), kTagLookupsAtOnce); ++i) scope.spawn(ask_waiting_tags(lookups));
  co_await scope.join();
}

}  // namespace steppe::server
