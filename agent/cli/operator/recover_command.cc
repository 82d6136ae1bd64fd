// What an operator does after most servers of a cluster are lost for good.
#include <format>

#include "agent/cli/operator/commands.h"
#include "agent/cluster/server_files/server_files.h"

namespace steppe::cli {
namespace {

void show_standing(Context& context, const server_files::ServerFiles::Standing& server) {
  context.ui().line(key_values({{"Cluster", server.cluster_id},
                                {"Last Index", std::to_string(server.last_index)},
                                {"Last Term", std::to_string(server.last_term)},
                                {"Jobs", std::to_string(server.jobs)},
                                {"Nodes", std::to_string(server.nodes)},
                                {"Allocations", std::to_string(server.allocs)}}));
  std::vector<Row> rows{{"Server", "Address", "ID", "After the Recovery"}};
  for (const server_files::ServerFiles::Member& member : server.members)
    rows.push_back({member.name, member.address, member.id, member.stays ? "the only member" : "no member any more"});
  context.ui().line("\n" + table(rows) + "\n");
  context.ui().line(
      "This server has what is listed above. What the others wrote after its last index is lost. If another server "
      "is still there, compare their last terms and indexes, and recover the one with the highest.");
  if (server.uncertain != 0) {
    context.ui().line(std::format("Of its last {} entries it never heard whether they were committed: they will be.",
                                  server.uncertain));
  }
  context.ui().line(
      "Servers that come back later join this one by themselves, as new ones, and keep what they had in a snapshot "
      "file.\n");
}

}  // namespace

io::Task<int> cluster_recover(Context& context, const Flags& flags) {
  if (flags.words().size() != 1)
    co_return usage(context, "This command takes one argument: the data_dir of a stopped agent");
  if (context.server_files() == nullptr) co_return usage(context, "this program reads no servers' files");
  const std::string& data_dir = flags.words()[0];
  const auto server = co_await context.server_files()->look_at_server(data_dir);
  if (!server.ok()) co_return fail(context, "reading the server's data", server.error());
  show_standing(context, *server);
  if (!flags.on("yes")) {
    const Result<bool> sure = co_await confirm(context, "Make this server a cluster of its own?");
    if (!sure.ok()) co_return fail(context, "asking (-yes answers)", sure.error());
    if (!*sure) {
      context.ui().line("Nothing has changed");
      co_return 0;
    }
  }
  const Result<std::string> cluster = co_await context.server_files()->recover_server(data_dir);
  if (!cluster.ok()) co_return fail(context, "recovering the server", cluster.error());
  context.ui().line(
      std::format("Recovered as cluster {}. Start its agent, then those of new servers that join it", *cluster));
  co_return 0;
}

}  // namespace steppe::cli
