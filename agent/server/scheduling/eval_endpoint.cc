#include <algorithm>
#include <format>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/operating.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/scheduling/object_endpoint.h"
#include "agent/server/core/page.h"
#include "agent/server/core/query.h"
#include "agent/server/core/stubs.h"

namespace steppe::server {

using endpoint::Outcome;
using state::Snapshot;
using state::Table;
using state::WatchKey;
using Keys = std::vector<WatchKey>;

namespace {

bool wanted(const schema::EvalListRequest& request, const endpoint::Call& call, const state::EvalView& eval) {
  if (call.space() != "*" && eval.ns() != call.space()) return false;
  if (!call.allows(eval.ns())) return false;
  if (!request.filter_job_id().empty() && eval.job_id() != request.filter_job_id()) return false;
  return request.filter_eval_status().empty() || state::text(eval.status()) == request.filter_eval_status();
}

// The parameters `status` and `job` are from before filters, and are not mixed with them.
Outcome<> check_filters(const schema::EvalListRequest& request) {
  const bool legacy = !request.filter_job_id().empty() || !request.filter_eval_status().empty();
  if (legacy && !request.query().filter().empty()) return endpoint::bad_request("Filter expression cannot be used with other filter parameters");
  return {};
}

void add_related(const Snapshot& snapshot, schema::Evaluation* eval) {
  for (const state::EvalView& other : snapshot.evals_by_job(eval->namespace_(), eval->job_id())) {
    const schema::Evaluation related = other.decode();
    if (related.id() == eval->id()) continue;
    const bool linked = related.id() == eval->next_eval() || related.id() == eval->previous_eval() || related.id() == eval->blocked_eval() ||
                        related.next_eval() == eval->id() || related.previous_eval() == eval->id() || related.blocked_eval() == eval->id();
    if (linked) eval_stub(related, eval->add_related_evals());
  }
}

// Garbage collection finds allocs by their evaluation, so that stays while one of them runs or may be rescheduled.
bool may_delete(const Snapshot& snapshot, const state::EvalView& eval) {
  const auto job = snapshot.job(eval.ns(), eval.job_id());
  if (!job || job->stop() || job->status() == state::JobStatus::kDead) return true;
  return std::ranges::all_of(snapshot.allocs_by_eval(eval.id()), [](const state::AllocView& alloc) {
    if (!alloc.client_terminal()) return false;
    return alloc.client_status() != state::ClientStatus::kFailed || alloc.desired_status() != state::DesiredStatus::kRun ||
           !alloc.decode(state::WithJob::kNo).next_allocation().empty();
  });
}

// A filter passes over what may not be deleted; an id that names such a one is an error.
Outcome<std::vector<EvalId>> evals_to_delete(const Snapshot& snapshot, const schema::EvalDeleteRequest& request) {
  std::vector<EvalId> ids;
  for (const std::string& text : request.eval_ids()) {
    STEPPE_TRY(const Uuid id, parse_id("eval", text));
    const auto eval = snapshot.eval(EvalId(id));
    if (!eval) return endpoint::Failure(404, Code::kNotFound, "eval not found: " + text);
    if (!may_delete(snapshot, *eval)) return endpoint::bad_request(std::format("eval {} is not safe to delete: its allocations are not over", text));
    if (!std::ranges::contains(ids, eval->id())) ids.push_back(eval->id());
  }
  if (request.filter().empty()) return ids;
  schema::QueryOptions whole;
  whole.set_filter(request.filter());
  STEPPE_TRY(Page all, Page::open(whole, *schema::Evaluation::descriptor()));
  snapshot.each_eval({}, state::Order::kForward, [&](const state::EvalView& eval) {
    if (all.take("", [&] { return eval.decode(); }) && may_delete(snapshot, eval)) ids.push_back(eval.id());
    return !all.done();
  });
  schema::QueryMeta unused;
  STEPPE_TRY_VOID(all.finish(&unused));
  return ids;
}

}  // namespace

io::Task<Outcome<>> ObjectEndpoint::delete_evals(const schema::EvalDeleteRequest& request, const Call&, schema::EvalDeleteReply& reply) {
  constexpr size_t kIdsPerEntry = 10'000;
  if (request.eval_ids().empty() == request.filter().empty()) co_return endpoint::bad_request("evals must be deleted by either ID or filter");
  if (!scheduler_config(core_.store.snapshot()).pause_eval_broker())
    co_return endpoint::bad_request("eval broker is enabled; eval broker must be paused to delete evals");
  auto work = [&request, snapshot = core_.store.snapshot()] { return evals_to_delete(snapshot, request); };
  STEPPE_CO_TRY(const std::vector<EvalId> ids, co_await io::run_blocking(core_.loop, std::move(work)));
  for (size_t from = 0; from < ids.size(); from += kIdsPerEntry) {
    const auto some = std::span(ids).subspan(from, std::min(kIdsPerEntry, ids.size() - from));
    schema::LogGcReap command;
    for (const EvalId& id : some) command.add_eval_ids(id.text());
    command.set_unix_ns(core_.loop.wall().unix_ns);
    STEPPE_CO_TRY_VOID(co_await core_.commands.request(schema::LOG_GC_REAP, command));
    for (const EvalId& id : some) {
      core_.broker.forget(id);
      core_.blocked.forget(id);
    }
  }
  reply.set_count(static_cast<int64_t>(ids.size()));
  reply.mutable_meta()->set_index(core_.commands.applied_index());
  co_return Outcome<>();
}

io::Task<Outcome<>> ObjectEndpoint::get_eval(const schema::EvalSpecificRequest& request, const Call& call, schema::SingleEvalReply& reply) {
  auto look = [&](const Snapshot& snapshot, Keys& keys) -> Outcome<uint64_t> {
    STEPPE_TRY(const Uuid id, parse_id("eval", request.eval_id()));
    keys = {WatchKey::row(Table::kEvals, id)};
    reply.clear_eval();
    return look_at_row(snapshot, call, Table::kEvals, snapshot.eval(EvalId(id)), [&](const state::EvalView& eval) {
      *reply.mutable_eval() = eval.decode();
      if (request.include_related()) add_related(snapshot, reply.mutable_eval());
    });
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> ObjectEndpoint::list_evals(const schema::EvalListRequest& request, const Call& call, schema::EvalListReply& reply) {
  STEPPE_CO_TRY_VOID(check_filters(request));
  auto look = [&](const Snapshot& snapshot, Keys& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::whole(Table::kEvals)};
    reply.clear_evaluations();
    STEPPE_TRY(const IdPrefix prefix, IdPrefix::parse(request.query().prefix()));
    if (!prefix.hex.empty()) {
      STEPPE_TRY(Page page, Page::open(request.query(), *schema::Evaluation::descriptor()));
      const auto visit = [&](const state::EvalView& eval) {
        if (!prefix.matches(eval.id())) return page.reverse();
        if (wanted(request, call, eval) && page.take(eval.id().text(), [&] { return eval.decode(); })) *reply.add_evaluations() = eval.decode();
        return !page.done();
      };
      snapshot.each_eval(page.reverse() ? EvalId() : EvalId(prefix.first()), page.reverse() ? state::Order::kReverse : state::Order::kForward, visit);
      STEPPE_TRY_VOID(page.finish(reply.mutable_meta()));
      return snapshot.table_index(Table::kEvals);
    }
    STEPPE_TRY(Page page, Page::open(request.query(), *schema::Evaluation::descriptor(), age_key_of_token));
    const auto visit = [&](const state::EvalView& eval) {
      if (!wanted(request, call, eval)) return true;
      if (page.take(age_key(eval.create_index(), eval.id()), age_token(eval.create_index(), eval.id()), [&] { return eval.decode(); })) *reply.add_evaluations() = eval.decode();
      return !page.done();
    };
    snapshot.each_eval_by_index(0, page.reverse() ? state::Order::kReverse : state::Order::kForward, visit);
    STEPPE_TRY_VOID(page.finish(reply.mutable_meta()));
    return snapshot.table_index(Table::kEvals);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> ObjectEndpoint::count_evals(const schema::EvalListRequest& request, const Call& call, schema::EvalCountReply& reply) {
  auto look = [&](const Snapshot& snapshot, Keys& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::whole(Table::kEvals)};
    STEPPE_TRY(const IdPrefix prefix, IdPrefix::parse(request.query().prefix()));
    schema::QueryOptions whole;
    whole.set_filter(request.query().filter());
    STEPPE_TRY(Page all, Page::open(whole, *schema::Evaluation::descriptor()));
    int64_t count = 0;
    snapshot.each_eval(EvalId(prefix.first()), state::Order::kForward, [&](const state::EvalView& eval) {
      if (!prefix.matches(eval.id())) return false;
      if (wanted(request, call, eval) && all.take("", [&] { return eval.decode(); })) ++count;
      return !all.done();
    });
    STEPPE_TRY_VOID(all.finish(reply.mutable_meta()));
    reply.set_count(count);
    return snapshot.table_index(Table::kEvals);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> ObjectEndpoint::eval_allocs(const schema::EvalSpecificRequest& request, const Call& call, schema::EvalAllocationsReply& reply) {
  auto look = [&](const Snapshot& snapshot, Keys& keys) -> Outcome<uint64_t> {
    STEPPE_TRY(const Uuid id, parse_id("eval", request.eval_id()));
    keys = {WatchKey::allocs_of_eval(id)};
    reply.clear_allocations();
    call.absent();  // each alloc is asked for by itself
    uint64_t index = 0;
    for (const state::AllocView& alloc : snapshot.allocs_by_eval(EvalId(id))) {
      if (!call.allows(alloc.ns())) continue;
      alloc_stub(alloc, {}, reply.add_allocations());
      index = std::max(index, alloc.modify_index());
    }
    return reply.allocations().empty() ? snapshot.table_index(Table::kAllocs) : index;
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

}  // namespace steppe::server
