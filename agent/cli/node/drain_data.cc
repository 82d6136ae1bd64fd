#include "agent/cli/node/drain_data.h"

#include <format>
#include <map>

#include "agent/cli/core/show.h"
#include "agent/cli/data/transfer.h"
#include "agent/schema/backups.pb.h"
#include "agent/schema/containers.pb.h"
#include "agent/schema/node.pb.h"

namespace steppe::cli {
namespace {

std::string news_of_move(const schema::VolumeMove& move) {
  if (move.left_behind()) return "left behind, since its job is stopped and it cannot move: " + move.error();
  if (move.status() == "failed") return "not moved: " + move.error();
  if (!move.waiting().empty()) return "waiting: " + move.waiting();
  if (move.status() == "running") return move.step();
  return std::format("moved to node {} and verified; the old copy is kept", short_id(move.target_node_id(), false));
}

// Caches and the named volumes of batch and system jobs are nobody's home, so only the node can list them.
io::Task<void> warn_of_named_volumes(Context& context, const schema::Node& node, const schema::VolumeMoveReply& data) {
  http::Query query;
  query.add("node_id", node.id());
  schema::ContainerVolumesReply named;
  const Result<> listed = co_await context.get_into("/v1/client/containers/volumes", std::move(query), &named);
  if (!listed.ok())
    context.ui().warn(printable("The node's other named volumes cannot be listed: " + listed.error().message()));

  for (const schema::ContainerVolume& volume : named.volumes()) {
    const auto is_it = [&](const auto& move) {
      return move.named() && move.space() == volume.space() && move.name() == volume.name();
    };
    if (std::ranges::none_of(data.moves(), is_it))
      context.ui().warn(printable(std::format(
          "Left behind: named volume {} in namespace {}, which is no service's home", volume.name(), volume.space())));
  }
}

}  // namespace

io::Task<Result<>> announce_data_moves(Context& context, std::string node_id) {
  schema::VolumeMoveReply data;
  Result<> listed = co_await context.get_into(std::format("/v1/node/{}/moves", node_id), {}, &data);
  for (const std::string& what : data.left_behind()) context.ui().warn(printable("Left behind: " + what));
  co_return listed;
}

io::Task<Result<>> follow_data_moves(Context& context, std::string node_id) {
  Transfer transfer(context);
  std::map<std::string, std::string> shown;
  while (true) {
    schema::Node node;
    schema::VolumeMoveReply data;
    STEPPE_CO_TRY_VOID(co_await transfer.ask("GET", "/v1/node/" + node_id, {}, node));
    STEPPE_CO_TRY_VOID(co_await transfer.ask("GET", std::format("/v1/node/{}/moves", node_id), {}, data));

    bool busy = false;
    uint64_t given_up = 0;
    std::string start_error;
    for (const schema::VolumeMove& move : data.moves()) {
      const std::string news = news_of_move(move);
      if (std::exchange(shown[move.source_id()], news) != news && !news.empty())
        context.ui().line(printable(std::format("{}: Volume {}: {}", date(context.now_ns()), move.name(), news)));
      if (move.status() == "running" && move.done_bytes() > 0)
        transfer.progress(move.name(), move.done_bytes(), move.total_bytes());

      if (!move.start_error().empty()) start_error = move.start_error();
      const bool is_starting = !move.starting().empty() && move.start_error().empty();
      busy = busy || move.status() == "running" || (move.status() == "complete" && move.unsettled()) || is_starting;
      // If a job was stopped in vain, the leader is about to cancel the drain.
      if (move.status() == "failed" && move.given_up() && move.instances().empty() && !move.left_behind()) ++given_up;
    }

    if (!busy && data.volumes_left() == 0) {
      co_await warn_of_named_volumes(context, node, data);
      if (!start_error.empty()) co_return Error(Code::kIo, "the data has moved, but " + start_error);
      co_return Result<>();
    }
    if (!busy && !node.has_drain_strategy())
      co_return Error(Code::kCancelled, "the drain has ended, and volumes are still on the node");
    if (!busy && given_up >= data.volumes_left()) {
      co_return Error(Code::kIo,
                      "volumes are still on the node, so the drain waits. "
                      "Repeat this command to try again, or end the drain with -disable");
    }
    co_await context.await_news(std::chrono::milliseconds(250));
  }
}

}  // namespace steppe::cli
