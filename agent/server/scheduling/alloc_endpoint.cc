#include <algorithm>
#include <format>

#include "agent/schema/log.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/operating.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/core/led.h"
#include "agent/server/core/list_answer.h"
#include "agent/server/core/off_loop.h"
#include "agent/server/scheduling/object_endpoint.h"
#include "agent/server/core/page.h"
#include "agent/server/core/query.h"
#include "agent/server/core/stubs.h"
#include "agent/state/row_facts.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;
using endpoint::rpc_error;
using state::Snapshot;
using state::Table;
using state::WatchKey;
using Keys = std::vector<WatchKey>;

namespace {

// By age, oldest first: what a list without prefix shows.
std::vector<state::AllocView> by_age(const Snapshot& snapshot, ShownSpaces spaces, Page& page) {
  using Aged = std::pair<uint64_t, state::AllocView>;
  std::vector<Aged> all;
  snapshot.each_alloc({}, state::Order::kForward, [&](const state::AllocView& alloc) {
    if (spaces.contains(alloc.ns())) all.emplace_back(alloc.create_index(), alloc);
    return true;
  });
  std::stable_sort(all.begin(), all.end(), [](const Aged& a, const Aged& b) { return a.first < b.first; });
  if (page.reverse()) std::ranges::reverse(all);
  const state::WithJob job = page.shows("Job") ? state::WithJob::kYes : state::WithJob::kNo;
  std::vector<state::AllocView> allocs;
  for (const auto& [age, alloc] : all) {
    const auto decode = [&] { return alloc.decode(job); };
    if (page.takes_all() || page.take(age_key(age, alloc.id()), age_token(age, alloc.id()), decode))
      allocs.push_back(alloc);
    if (page.done()) break;
  }
  return allocs;
}

std::vector<state::AllocView> by_prefix(const Snapshot& snapshot, ShownSpaces spaces, const IdPrefix& prefix,
                                        Page& page) {
  const state::WithJob job = page.shows("Job") ? state::WithJob::kYes : state::WithJob::kNo;
  std::vector<state::AllocView> allocs;
  const auto visit = [&](const state::AllocView& alloc) {
    if (!prefix.matches(alloc.id())) return page.reverse();
    if (!spaces.contains(alloc.ns())) return true;
    if (page.take(alloc.id().text(), [&] { return alloc.decode(job); })) allocs.push_back(alloc);
    return !page.done();
  };
  if (page.reverse()) snapshot.each_alloc({}, state::Order::kReverse, visit);
  else snapshot.each_alloc(AllocId(prefix.first()), state::Order::kForward, visit);
  return allocs;
}

}  // namespace

io::Task<Outcome<>> ObjectEndpoint::list_allocs(const schema::AllocListRequest& request, const Call& call, schema::AllocListReply& reply) {
  ListQuery query;
  query.look = [&request](const Snapshot& snapshot, Keys& keys) -> Outcome<uint64_t> {
    STEPPE_TRY_VOID(IdPrefix::parse(request.query().prefix()));
    STEPPE_TRY_VOID(Page::open(request.query(), *schema::Allocation::descriptor()));
    keys = {WatchKey::whole(Table::kAllocs)};
    return snapshot.table_index(Table::kAllocs);
  };
  query.choose = [&request, &call, &reply](const Snapshot& snapshot) -> Outcome<endpoint::Listing> {
    STEPPE_TRY(const IdPrefix prefix, IdPrefix::parse(request.query().prefix()));
    const auto to_key = prefix.hex.empty() ? age_key_of_token : nullptr;
    STEPPE_TRY(Page page, Page::open(request.query(), *schema::Allocation::descriptor(), to_key));
    const ShownSpaces spaces(call);
    auto allocs = prefix.hex.empty() ? by_age(snapshot, spaces, page) : by_prefix(snapshot, spaces, prefix, page);
    STEPPE_TRY_VOID(page.finish(reply.mutable_meta()));
    const bool task_states = !request.has_task_states() || request.task_states();
    return alloc_stubs(snapshot, std::move(allocs), {.resources = request.resources(), .task_states = task_states});
  };
  if (request.query().prefix().empty() || request.query().reverse()) query.visits = &Snapshot::alloc_count;
  return answer_list(core_, request.query(), call, reply, std::move(query));
}

io::Task<Outcome<>> ObjectEndpoint::get_alloc(const schema::AllocSpecificRequest& request, const Call& call, schema::SingleAllocReply& reply) {
  auto look = [&](const Snapshot& snapshot, Keys& keys) -> Outcome<uint64_t> {
    STEPPE_TRY(const Uuid id, parse_id("alloc", request.alloc_id()));
    keys = {WatchKey::row(Table::kAllocs, id)};
    reply.clear_alloc();
    return look_at_row(snapshot, call, Table::kAllocs, snapshot.alloc(AllocId(id)), [&](const state::AllocView& alloc) {
      *reply.mutable_alloc() = alloc.decode(state::WithJob::kYes);
      show_alloc(reply.mutable_alloc());
      // A version of a job has no status of its own.
      const auto job = snapshot.job(alloc.ns(), alloc.job_id());
      const state::JobStatus status = job ? job->status() : state::JobStatus::kDead;
      reply.mutable_alloc()->mutable_job()->set_status(std::string(state::text(status)));
    });
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

// For clients: whole allocs, once they are as new as the client was told.
io::Task<Outcome<>> ObjectEndpoint::get_allocs(const schema::AllocsGetRequest& request, const Call& call, schema::AllocsGetReply& reply) {
  if (request.alloc_ids_size() > 16384) co_return endpoint::too_large("more than 16384 allocs in one request");
  Snapshot seen;
  std::vector<state::AllocView> found;
  size_t bytes = 0;
  auto look = [&](const Snapshot& snapshot, Keys& keys) -> Outcome<uint64_t> {
    seen = snapshot;
    found.clear();
    bytes = 0;
    uint64_t index = 0;
    for (const std::string& text : request.alloc_ids()) {
      STEPPE_TRY(const Uuid id, parse_id("alloc", text));
      keys.push_back(WatchKey::row(Table::kAllocs, id));
      const auto alloc = snapshot.alloc(AllocId(id));
      if (!alloc) continue;
      const auto node = snapshot.node(alloc->node_id());
      if (!node || !node->proves(request.secret_id())) {
        return endpoint::Failure(500, Code::kDenied, "node secret ID does not match");
      }
      found.push_back(*alloc);
      bytes += state::alloc_bytes(snapshot, alloc->id());
      index = std::max(index, alloc->modify_index());
    }
    return index == 0 ? snapshot.table_index(Table::kAllocs) : index;
  };
  STEPPE_CO_TRY_VOID(co_await answer(core_, request.query(), call, reply.mutable_meta(), look));
  // Each comes with its whole job.
  auto decode = [&] {
    for (const state::AllocView& alloc : found) *reply.add_allocs() = alloc.decode(state::WithJob::kYes);
    return Outcome<>();
  };
  co_return co_await run_by_size(core_, bytes, decode);
}

io::Task<Outcome<>> ObjectEndpoint::stop_alloc(const schema::AllocStopRequest& request, const Call& call, schema::AllocStopReply& reply) {
  STEPPE_CO_TRY(const Uuid id, parse_id("alloc", request.alloc_id()));
  schema::LogAllocDesiredTransition command;
  {
    const Snapshot snapshot = core_.store.snapshot();
    const auto alloc = snapshot.alloc(AllocId(id));
    if (!alloc) {
      call.absent();
      co_return endpoint::not_found("allocation");
    }
    STEPPE_CO_TRY_VOID(call.authorise(alloc->ns()));
    const state::JobSpecView job = alloc->job();
    *command.add_evals() = new_eval(core_, alloc->ns(), alloc->job_id(), state::text(job.type()), job.priority(), "alloc-stop");
    schema::DesiredTransition& transition = (*command.mutable_transitions())[request.alloc_id()];
    transition.set_migrate(true);
    transition.set_no_shutdown_delay(request.no_shutdown_delay());
    transition.set_reschedule(request.reschedule());
  }
  reply.set_eval_id(command.evals(0).id());
  command.set_unix_ns(core_.loop.wall().unix_ns);
  STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_ALLOC_DESIRED_TRANSITION, command));
  reply.mutable_meta()->set_index(done.index);
  co_return Outcome<>();
}

void ObjectEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kAllocList>(&ObjectEndpoint::list_allocs);
  methods.add<Method::kAllocGetAlloc>(&ObjectEndpoint::get_alloc);
  methods.add<Method::kAllocGetAllocs>(&ObjectEndpoint::get_allocs);
  methods.add<Method::kAllocStop>(&ObjectEndpoint::stop_alloc);
  methods.add<Method::kEvalGetEval>(&ObjectEndpoint::get_eval);
  methods.add<Method::kEvalList>(&ObjectEndpoint::list_evals);
  methods.add<Method::kEvalDelete>(&ObjectEndpoint::delete_evals);
  methods.add<Method::kEvalCount>(&ObjectEndpoint::count_evals);
  methods.add<Method::kEvalAllocations>(&ObjectEndpoint::eval_allocs);
}

}  // namespace steppe::server
