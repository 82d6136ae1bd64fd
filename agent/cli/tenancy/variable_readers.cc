#include "agent/cli/tenancy/variable_readers.h"

#include <format>

#include "agent/model/advice/command_line.h"
#include "agent/schema/overview.pb.h"
#include "init/base/text.h"

namespace steppe::cli {

io::Task<void> warn_of_old_values(Context& context, std::string space, std::string path) {
  std::string route = "/v1/var-readers";
  for (const std::string_view part : split(path, '/')) {
    if (!part.empty()) route += "/" + http::percent_encode(part);
  }

  schema::VariableReadersReply reply;
  const Result<> got = co_await context.get_into(route, in_space(space), &reply);
  if (!got.ok()) co_return;

  for (const schema::VariableReader& job : reply.readers()) {
    if (job.outdated_tasks().empty()) continue;
    context.ui().warn(printable(
        std::format("These tasks of the job {} hold an old value: {}. Restart them with {}", job.job_id(),
                    join({job.outdated_tasks().begin(), job.outdated_tasks().end()}, ", "),
                    CommandLine("job restart -rolling").in(job.namespace_()).operand(job.job_id()).quoted())));
  }
}

}  // namespace steppe::cli
