#include <format>

#include "agent/cli/core/node_lookup.h"
#include "agent/cli/data/commands.h"
#include "agent/cli/data/lookup.h"
#include "agent/cli/data/transfer.h"
#include "agent/model/advice/command_line.h"
#include "agent/schema/backups.pb.h"

namespace steppe::cli {
namespace {

std::string id_in_requests(const VolumePlace& volume) {
  if (!volume.id.empty()) return volume.id;
  return std::format("{}:{}{}", volume.node_id, volume.kind == model::kHostVolume ? "host-volume/" : "", volume.name);
}

CommandLine command_that_deletes_source(const schema::VolumeMove& move) {
  const std::string source = short_id(move.source_node_id(), false);
  if (!move.named()) return CommandLine("volume delete -type host").in(move.space()).operand(move.source_id());
  if (move.kind().empty())
    return CommandLine("container volume remove").in(move.space()).option("-node-id", source).operand(move.name());
  return CommandLine("volume move -delete-source")
      .in(move.space())
      .option("-node", source)
      .operand(move.name())
      .operand(short_id(move.target_node_id(), false));
}

io::Task<Result<>> follow_move(Context& context, std::string route) {
  Transfer transfer(context);
  schema::VolumeMove move;
  for (std::string shown;;) {
    STEPPE_CO_TRY_VOID(co_await transfer.ask("GET", route, {}, move));
    if (move.status() == "failed")
      co_return Error(Code::kIo, move.error() + ". The volume stays on its node, unchanged");
    if (!move.start_error().empty()) co_return Error(Code::kIo, "the volume has moved, but " + move.start_error());

    const bool has_moved = move.status() == "complete" && !move.unsettled();
    if (has_moved && move.starting().empty()) break;
    if (has_moved) move.set_step("starting " + move.starting(0));

    const std::string now = move.waiting().empty() ? move.step() : "waiting: " + move.waiting();
    if (std::exchange(shown, now) != now && !now.empty()) context.ui().text("==> " + printable(now) + "\n");
    if (move.waiting().empty() && move.done_bytes() > 0)
      transfer.progress(move.step(), move.done_bytes(), move.total_bytes());
    co_await context.await_news(std::chrono::milliseconds(250));
  }

  context.ui().line(std::format("Moved volume {} to node {} and verified it{}", move.name(),
                                short_id(move.target_node_id(), false),
                                move.named() ? "" : ". Its ID is now " + move.target_id()));

  if (move.delete_source()) context.ui().line("The old copy is deleted");
  else context.ui().line("The old copy is kept until: " + command_that_deletes_source(move).text(context.program()));
  co_return Result<>();
}

io::Task<Result<>> move_volume(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(const VolumePlace volume, co_await find_volume_place(context, flags, model::kNamedVolume));
  const std::string id = id_in_requests(volume);
  const std::string route = std::format("/v1/volume/host/{}/move", http::percent_encode(id));

  if (flags.on("cancel")) {
    STEPPE_CO_TRY_VOID(co_await context.request("DELETE", route, {}));
    context.ui().line(std::format("Cancelled the move: volume {} stays on its node", volume.name));
    co_return Result<>();
  }

  if (flags.words().size() == 2) {
    schema::VolumeMoveRequest request;
    request.set_id(id);
    request.set_delete_source(flags.on("delete-source"));
    STEPPE_CO_TRY(*request.mutable_target_node_id(), co_await node_by_name_or_id(context, flags.words()[1]));

    schema::VolumeMove move;
    STEPPE_CO_TRY_VOID(co_await context.put_into(route, {}, request, &move));
    context.ui().text(std::format("The servers are moving volume {}; they go on if this command ends\n", volume.name));
    if (flags.on("detach")) co_return Result<>();
  }
  co_return co_await follow_move(context, route);
}

}  // namespace

io::Task<int> volume_move(Context& context, const Flags& flags) {
  const size_t words = flags.words().size();
  if (flags.on("cancel") && words != 1)
    co_return misused(context, "With -cancel, this command takes one argument: <volume>");
  if (words == 0 || words > 2 || (words == 1 && (flags.on("delete-source") || flags.on("detach"))))
    co_return misused(context, "This command takes two arguments: <volume> <node>");

  const Result<> done = co_await move_volume(context, flags);
  co_return done.ok() ? 0 : fail(context, "moving volume", done.error());
}

}  // namespace steppe::cli
