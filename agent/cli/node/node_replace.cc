#include <format>

#include "agent/cli/node/commands.h"
#include "agent/schema/nodes.pb.h"

namespace steppe::cli {

io::Task<int> node_replace(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <node>");
  const Result<std::string> id = co_await find_node(context, flags.words()[0]);
  if (!id.ok()) co_return usage(context, id.error().message());
  schema::NodeReplaceRequest request;
  request.set_node_id(*id);
  request.set_cancel(flags.on("cancel"));
  schema::NodeReplaceReply reply;
  Result<> put = co_await context.put_into(std::format("/v1/node/{}/replace", *id), {}, request, &reply);
  if (!put.ok()) co_return fail(context, "approving the replacement", put.error());
  if (request.cancel()) {
    context.ui().line(std::format("No machine is approved to replace \"{}\" any more", reply.name()));
    co_return 0;
  }
  if (reply.successor_id().empty()) {
    context.ui().line(
        std::format("The next new machine named \"{}\" becomes node \"{}\", once that is down, with its eligibility.\n"
                    "The old machine is refused from then on. This holds until {}.",
                    reply.name(), *id, date(reply.expires_at())));
    co_return 0;
  }
  schema::NodeUpdateReply purged;
  put = co_await context.put_into(std::format("/v1/node/{}/purge", *id), {}, schema::NodeDeregisterRequest(), &purged);
  if (!put.ok()) co_return fail(context, "purging the old node", put.error());
  context.ui().line(std::format("\"{}\" has joined already, as node \"{}\", and keeps that ID. Node \"{}\" is purged.",
                                reply.name(), reply.successor_id(), *id));
  co_return 0;
}

}  // namespace steppe::cli
