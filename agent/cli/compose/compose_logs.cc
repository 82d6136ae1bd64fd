// `compose logs`.
#include <algorithm>
#include <format>

#include "agent/cli/compose/commands.h"
#include "agent/cli/compose/deployed_project.h"
#include "agent/cli/compose/local_project.h"
#include "agent/cli/compose/one_off_jobs.h"
#include "agent/cli/compose/project_history.h"
#include "agent/cli/data/commands.h"
#include "agent/model/node_names/named_node.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

// A project's allocations name its nodes to a token that may not list nodes. Returns `word` for any other node.
io::Task<std::string> id_of_named_node(Context& context, std::string project, std::string word) {
  const Result<schema::AllocListReply> reply = co_await project_allocations(context, project);
  if (!reply.ok()) co_return word;

  const auto is_there = [&](const schema::AllocListStub& alloc) { return model::is_on_named_node(alloc, word); };
  const auto found = std::ranges::find_if(reply->allocations(), is_there);
  co_return found == reply->allocations().end() ? word : found->node_id();
}

}  // namespace

io::Task<int> compose_logs(Context& context, const Flags& flags) {
  std::string tail = flags.text("tail", flags.text("n", "all"));
  if (parse_int(tail).value_or(0) < 0) tail = "all";  // as in Docker
  if (tail != "all" && !parse_uint(tail).ok()) co_return misused(context, "-tail takes a number of lines, or all");

  const Result<std::string> name = project_name(context, flags);
  if (!name.ok()) co_return refuse_project(context, name.error());
  const Result<std::optional<schema::Job>> found = co_await find_with_one_offs(context, *name);
  if (!found.ok()) co_return fail(context, "looking for the project's job", found.error());

  // Logs outlive their job.
  const std::optional<schema::Job>& job = *found;
  std::vector<std::string> tasks;
  for (const std::string& service : flags.words()) {
    tasks.push_back(compose::task_name(service));
    if (job && compose::group_of_service(*job, tasks.back()) == nullptr)
      co_return usage(context, std::format("The project {} has no service \"{}\"", *name, printable(service)));
  }

  std::vector<std::string> options{"-job=" + *name, "-tail=" + tail, "-since=" + flags.text("since")};
  options.push_back((tasks.size() > 1 ? "-tasks=" : "-task=") + join(tasks, ","));
  if (flags.given("node")) {
    const std::string node = co_await id_of_named_node(context, *name, flags.text("node"));
    options.push_back("-node=" + node);
  }
  if (flags.on("f") || flags.on("follow")) options.emplace_back("-f=true");
  co_return co_await delegate(context, log_search, std::move(options), {});
}

}  // namespace steppe::cli
