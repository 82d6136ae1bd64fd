// `alloc list`: the allocations of all jobs.
#include "agent/cli/alloc/commands.h"

namespace steppe::cli {

io::Task<int> alloc_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);

  http::Query query;
  if (flags.given("filter")) query.add("filter", flags.text("filter"));
  if (flags.given("per-page")) query.add("per_page", flags.text("per-page"));
  if (flags.given("page-token")) query.add("next_token", flags.text("page-token"));
  if (!flags.on("json")) query.add("task_states", "false");

  const Result<gotemplate::Value> found =
      co_await get_data(context, "/v1/allocations", std::move(query), "[*AllocationListStub");
  if (!found.ok()) co_return fail(context, "querying allocations", found.error());
  if (flags.on("json")) co_return print_value(context, *found);

  const bool verbose = flags.on("verbose");
  std::vector<Row> rows{{"ID", "Job ID", "Namespace", "Task Group", "Node Name", "Desired", "Status", "Created"}};
  for (const gotemplate::Value& one : found->list() == nullptr ? gotemplate::List() : *found->list()) {
    rows.push_back({short_id(text_in(one, "ID"), verbose), text_in(one, "JobID"), text_in(one, "Namespace"),
                    text_in(one, "TaskGroup"), text_in(one, "NodeName"), text_in(one, "DesiredStatus"),
                    text_in(one, "ClientStatus"), age(number_in(one, "CreateTime"), context.now_ns(), verbose)});
  }

  context.ui().line(rows.size() == 1 ? "No allocations" : table(rows));
  tell_next_page(context);
  co_return 0;
}

}  // namespace steppe::cli
