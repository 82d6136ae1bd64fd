#include "agent/cli/core/conditions.h"

#include <algorithm>
#include <format>
#include <span>

#include "init/base/text.h"

namespace steppe::cli {
namespace {

constexpr size_t kQuotedLines = 8;

io::Task<std::vector<schema::Condition>> read_conditions(Context& context, http::Query query) {
  schema::ConditionListReply reply;
  if (context.program() != "nomad") (void)co_await context.get_into("/v1/conditions", std::move(query), &reply);
  co_return std::vector<schema::Condition>(reply.conditions().begin(), reply.conditions().end());
}

}  // namespace

io::Task<std::vector<schema::Condition>> job_conditions(Context& context, JobName job, Conditions which) {
  if (job.id.empty()) co_return std::vector<schema::Condition>();

  http::Query query = in_space(job.space);
  query.add("job_id", job.id);
  if (which == Conditions::kAlsoPending) query.add("pending", "true");
  co_return co_await read_conditions(context, std::move(query));
}

io::Task<std::vector<schema::Condition>> node_conditions(Context& context, std::string node_id) {
  return read_conditions(context, read_of_node_conditions(std::move(node_id)).query);
}

Context::Read read_of_node_conditions(std::string node_id) {
  Context::Read read{"/v1/conditions"};
  read.query.add("node_id", std::move(node_id));
  return read;
}

std::string show_condition(const schema::Condition& condition, std::string_view indent) {
  std::string out = printable(condition.cause());

  const std::string_view quoted =
      trim(condition.task_output().empty() ? condition.check_output() : condition.task_output());
  const std::vector<std::string_view> lines = split(quoted, '\n');
  for (const std::string_view line : std::span(lines).last(std::min(lines.size(), kQuotedLines))) {
    if (!line.empty()) out += std::format("\n{}| {}", indent, printable(line));
  }
  return out + std::format("\n{}Next: {}", indent, printable(condition.next_step()));
}

void print_problems(Context& context, const std::vector<schema::Condition>& conditions) {
  if (conditions.empty()) return;

  context.ui().line("\n" + context.ui().bold("Problems"));
  for (const schema::Condition& condition : conditions) context.ui().line("* " + show_condition(condition, "  "));
}

}  // namespace steppe::cli
