#include "agent/cli/core/superseded_eval.h"

#include "agent/cli/core/command.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::cli {

io::Task<Result<std::string>> superseding_eval(Context& context, const schema::Evaluation& eval) {
  if (eval.status() != "canceled" || !eval.status_description().contains("more recent eval")) co_return std::string();

  schema::JobEvaluationsReply all;
  const std::string path = "/v1/job/" + http::percent_encode(eval.job_id()) + "/evaluations";
  STEPPE_CO_TRY_VOID(co_await context.get_into(path, in_space(eval.namespace_()), &all, "Evaluations"));

  // The first run that saw the change has acted on it. A later one may belong to a revert.
  const schema::Evaluation* first_run = nullptr;
  std::string queued;
  for (const schema::Evaluation& other : all.evaluations()) {
    if (other.status() == "pending" && other.wait_until() <= context.now_ns()) queued = other.id();

    const bool has_run = other.status() == "complete" || other.status() == "failed";
    if (!has_run || other.snapshot_index() < eval.create_index()) continue;
    if (first_run == nullptr || other.snapshot_index() < first_run->snapshot_index()) first_run = &other;
  }
  co_return first_run != nullptr ? first_run->id() : queued;
}

}  // namespace steppe::cli
