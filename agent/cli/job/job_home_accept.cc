#include <format>

#include "agent/cli/core/show.h"
#include "agent/cli/job/commands.h"
#include "agent/schema/homes.pb.h"
#include "init/base/text.h"

namespace steppe::cli {

io::Task<int> job_home_accept(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");

  schema::HomeChangeRequest request;
  request.set_job_id(flags.words()[0]);
  request.set_action("accept");
  request.set_instance(flags.text("instance"));

  schema::HomeListReply reply;
  const std::string path = std::format("/v1/job/{}/homes", http::percent_encode(request.job_id()));
  const Result<> changed = co_await context.put_into(path, {}, request, &reply);
  if (!changed.ok()) co_return fail(context, "accepting the loss", changed.error());

  for (const schema::Home& home : reply.homes())
    context.ui().line(printable(std::format("{} goes on with what its volumes hold now.", home.name())));
  co_return 0;
}

}  // namespace steppe::cli
