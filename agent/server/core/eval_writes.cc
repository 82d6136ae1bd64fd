#include "agent/server/core/eval_writes.h"

#include "agent/schema/alloc.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/core/off_loop.h"

namespace steppe::server {

using endpoint::Outcome;

namespace {

// Far below what an entry may hold: others that write wait for it.
constexpr size_t kMaxBytes = Bytes::mib(1).count;
constexpr size_t kFieldHeader = 8;  // a tag and a length

// Groups times classes times constraints has no bound; the numbers have.
void shorten(schema::Evaluation& eval) {
  for (auto& [group, metric] : *eval.mutable_failed_tg_allocs()) {
    schema::AllocMetric numbers;
    numbers.set_nodes_evaluated(metric.nodes_evaluated());
    numbers.set_nodes_filtered(metric.nodes_filtered());
    numbers.set_nodes_in_pool(metric.nodes_in_pool());
    numbers.set_nodes_exhausted(metric.nodes_exhausted());
    numbers.set_allocation_time(metric.allocation_time());
    numbers.set_coalesced_failures(metric.coalesced_failures());
    *numbers.mutable_dimension_exhausted() = metric.dimension_exhausted();
    metric = std::move(numbers);
  }
  if (eval.class_eligibility().empty()) return;
  eval.clear_class_eligibility();
  eval.set_escaped_computed_class(true);
}

}  // namespace

io::Task<Outcome<>> replace_allocs(Core& core, std::vector<state::AllocView> allocs) {
  if (allocs.empty()) co_return Outcome<>();

  schema::LogAllocDesiredTransition command;
  command.set_unix_ns(core.loop.wall().unix_ns);
  for (const state::AllocView& alloc : allocs) {
    (*command.mutable_transitions())[alloc.id().text()].set_migrate(true);
    *command.add_evals() = new_eval(core, alloc.ns(), alloc.job_id(), state::text(alloc.job().type()),
                                    alloc.job().priority(), "alloc-stop");
  }
  STEPPE_CO_TRY_VOID(co_await core.commands.request(schema::LOG_ALLOC_DESIRED_TRANSITION, command));
  co_return Outcome<>();
}

size_t bytes_of_groups(const schema::Evaluation& eval) {
  constexpr size_t kFailure = 128, kCounts = 32;
  return eval.failed_tg_allocs().size() * kFailure + eval.queued_allocations().size() * kCounts;
}

io::Task<Outcome<state::Outcome>> store_evals(Core& core, std::vector<schema::Evaluation> evals, Proposer::Patience patience) {
  state::Outcome done;
  done.index = core.commands.applied_index();
  for (size_t next = 0; next < evals.size();) {
    schema::LogEvalUpsert command;
    size_t bytes = 0;
    for (; next < evals.size(); ++next) {
      schema::Evaluation& eval = evals[next];
      auto measure = [&eval] {
        if (const size_t size = eval.ByteSizeLong(); size <= kMaxBytes) return size;
        shorten(eval);
        return eval.ByteSizeLong();
      };
      bytes += co_await run_by_size(core, bytes_of_groups(eval), measure) + kFieldHeader;
      if (bytes > kMaxBytes && !command.evals().empty()) break;
      *command.add_evals() = std::move(eval);
    }
    command.set_unix_ns(core.loop.wall().unix_ns);
    STEPPE_CO_TRY(done, co_await core.commands.propose(schema::LOG_EVAL_UPSERT, command, patience));
    co_await free_by_size(core, bytes, std::move(command));
  }
  co_return done;
}

}  // namespace steppe::server
