#include "agent/cli/core/node_lookup.h"
#include "agent/cli/core/terminal.h"
#include "agent/cli/core/terminal_text.h"
#include "agent/cli/operator/commands.h"

namespace steppe::cli {

// The agent's log, until Ctrl-C.
io::Task<int> agent_monitor(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  http::Query query;
  query.add("plain", "true");
  query.add("log_level", flags.text("log-level", "info"));
  if (flags.on("json")) query.add("log_json", "true");
  if (flags.given("server-id")) query.add("server_id", flags.text("server-id"));
  if (!flags.text("node-id").empty()) {
    const Result<std::string> node = co_await node_by_name_or_id(context, flags.text("node-id"));
    if (!node.ok()) co_return usage(context, node.error().message());
    query.add("node_id", *node);
  }

  end_well_on_interrupt();
  Result<> ended = co_await context.stream("/v1/agent/monitor", std::move(query), text_printer(context.ui()), {});
  if (!ended.ok()) co_return fail(context, "starting monitor", ended.error());
  co_return 0;
}

}  // namespace steppe::cli
