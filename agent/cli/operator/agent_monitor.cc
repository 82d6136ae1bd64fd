#include "agent/cli/core/terminal.h"
#include "agent/cli/operator/commands.h"

namespace steppe::cli {

// The agent's log, until Ctrl-C.
io::Task<int> agent_monitor(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  http::Query query;
  query.add("plain", "true");
  query.add("log_level", flags.text("log-level", "info"));
  if (flags.on("json")) query.add("log_json", "true");
  for (const auto& [flag, parameter] : {std::pair{"node-id", "node_id"}, {"server-id", "server_id"}}) {
    if (flags.given(flag)) query.add(parameter, flags.text(flag));
  }
  end_well_on_interrupt();
  Result<> ended = co_await context.stream("/v1/agent/monitor", std::move(query), printer(context.ui(), false), {});
  if (!ended.ok()) co_return fail(context, "starting monitor", ended.error());
  co_return 0;
}

}  // namespace steppe::cli
