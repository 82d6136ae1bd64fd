// NodeContent's part in keeping outside images in the cluster. agent/content/store/node_methods.h has the protocol.
#include "agent/content/node/node_content.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/os/images/store_files.h"
#include "init/io/backoff.h"
#include "init/io/scope.h"

namespace steppe::content {
namespace {

using KeepRequest = schema::ContentKeepRequest;
using KeepReply = schema::ContentKeepReply;

constexpr Duration kKeepCallLimit = std::chrono::seconds(20), kProlongEvery = std::chrono::seconds(8);
constexpr Duration kMaxWaitForManifest = std::chrono::seconds(20);
constexpr int kMaxRounds = 3;

Error own_way() { return {client::ClusterContent::kNotThroughCluster, "the servers do not keep it"}; }

KeepRequest keep_step(KeepRequest::Step step, uint64_t size) {
  KeepRequest request;
  request.set_step(step);
  request.set_size(size);
  return request;
}

}  // namespace

// Any failure counts as NOT_KEPT: the servers never stand between a node and its registry.
io::Task<KeepReply> NodeContent::tell(const Wanted& wanted, KeepRequest request, io::Deadline deadline) {
  const Identity who = settings_.identity();
  request.mutable_write()->set_region(settings_.region);
  request.set_node_id(who.node_id);
  request.set_secret_id(who.secret.reveal());
  request.set_namespace_(wanted.space);
  request.set_repository(wanted.repository);
  request.set_digest(wanted.digest);
  request.set_is_manifest(wanted.is_manifest);

  auto reply = co_await servers_.call<endpoint::Method::kContentKeep>(request, context(who, deadline, kKeepCallLimit));
  if (reply.ok()) co_return std::move(**reply);
  logger_.debug("the servers do not keep a file", {{"digest", wanted.digest}, {"error", reply.error()}});
  co_return KeepReply();
}

// An edge node waits while another node fetches the file for the servers, since only their copy can come as a delta.
// Half of its time is left for the registry.
io::Task<Result<NodeContent::Turn>> NodeContent::await_keeper(const Wanted& wanted, io::Deadline deadline) {
  const Duration half = (deadline.at - loop_.now()) / 2;
  const MonoTime end = loop_.now() + (wanted.is_manifest ? std::min(half, kMaxWaitForManifest) : half);

  io::Backoff backoff(loop_, rng_, {std::chrono::milliseconds(200), std::chrono::seconds(10)});
  while (loop_.now() < end) {
    const KeepReply reply = co_await tell(wanted, keep_step(KeepRequest::CLAIM, wanted.size), deadline);
    if (reply.turn() == KeepReply::KEPT) co_return KeepReply::KEPT;
    if (reply.turn() != KeepReply::WAIT) break;
    STEPPE_CO_TRY_VOID(co_await backoff.wait(deadline.stop));
  }
  co_return KeepReply::NOT_KEPT;
}

io::Task<Result<NodeContent::Turn>> NodeContent::await_turn(const Wanted& wanted, io::Deadline deadline) {
  if (settings_.is_edge) co_return co_await await_keeper(wanted, std::move(deadline));

  io::Backoff backoff(loop_, rng_, {std::chrono::milliseconds(50), std::chrono::seconds(1)});
  while (loop_.now() < deadline.at) {
    const KeepReply reply = co_await tell(wanted, keep_step(KeepRequest::CLAIM, wanted.size), deadline);
    if (reply.turn() != KeepReply::WAIT) co_return reply.turn();
    STEPPE_CO_TRY_VOID(co_await backoff.wait(deadline.stop));
  }
  co_return Error(Code::kTimeout, "another node is still downloading it");
}

io::Task<void> NodeContent::prolong_turn(const Wanted& wanted, std::stop_token stop) {
  while ((co_await io::sleep_for(loop_, kProlongEvery, stop)).ok())
    (void)co_await tell(wanted, keep_step(KeepRequest::CLAIM, wanted.size), {.stop = stop});
}

// Returns whether the servers have kept it.
io::Task<bool> NodeContent::upload(const Wanted& wanted, const File& file, io::Deadline deadline) {
  KeepRequest request = keep_step(KeepRequest::PIECE, file.size);
  for (;;) {
    const auto read_piece = [&] { return images::read_piece(file.fd, request.offset(), kPieceBytes); };
    Result<std::string> piece = co_await io::run_blocking(loop_, read_piece);
    if (!piece.ok()) co_return false;

    request.set_data(*std::move(piece));
    const KeepReply reply = co_await tell(wanted, request, deadline);
    if (reply.turn() != KeepReply::YOURS || reply.offset() == request.offset())
      co_return reply.turn() == KeepReply::KEPT;
    request.set_offset(reply.offset());
  }
}

// The next node need not wait for the turn to end by itself.
io::Task<void> NodeContent::release_turn(const Wanted& wanted) {
  (void)co_await tell(wanted, keep_step(KeepRequest::RELEASE, 0), io::Deadline::in(loop_, std::chrono::seconds(2)));
}

io::Task<Result<>> NodeContent::download_in_turn(const Wanted& wanted, const Download& download, const Partial& partial,
                                                 io::Deadline deadline) {
  io::Scope prolonging(loop_);
  prolonging.spawn(prolong_turn(wanted, prolonging.token()));
  const Result<> downloaded = co_await download(partial, std::move(deadline));
  prolonging.request_stop();
  co_await prolonging.join();

  if (!downloaded.ok()) co_await release_turn(wanted);
  co_return downloaded;
}

io::Task<void> NodeContent::give_to_servers(const Wanted& wanted, const Partial& partial, io::Deadline deadline) {
  const auto open = [&] {
    share_with_server(partial, wanted.digest);
    return partial.open_for_reading();
  };
  Result<kernel::Fd> opened = co_await io::run_blocking(loop_, open);
  if (!opened.ok()) co_return co_await release_turn(wanted);

  const File file{*std::move(opened), partial.arrived().count};
  const bool is_kept = co_await upload(wanted, file, deadline);
  if (!is_kept) co_await release_turn(wanted);
  co_await end_sharing(wanted, file, is_kept, deadline);
}

io::Task<Result<NodeContent::File>> NodeContent::download_and_upload(const Wanted& wanted, const Download& download,
                                                                     io::Deadline deadline) {
  STEPPE_CO_TRY(const Partial partial, co_await claim_partial(wanted));
  const Result<> downloaded = co_await download_in_turn(wanted, download, partial, deadline);
  if (downloaded.ok()) co_await give_to_servers(wanted, partial, deadline);
  co_return co_await finish_partial(wanted, partial, downloaded);
}

// Is the origin of a layer for a whole site. Another site may be getting it for the servers.
io::Task<Result<>> NodeContent::continue_pull(const Wanted& wanted, const Download& download, bool& has_turn,
                                              const Partial& partial, io::Deadline deadline) {
  STEPPE_CO_TRY(const Turn turn, co_await await_turn(wanted, deadline));
  if (turn == KeepReply::YOURS) {
    const Result<> downloaded = co_await download_in_turn(wanted, download, partial, std::move(deadline));
    has_turn = downloaded.ok();
    co_return downloaded;
  }

  if (turn == KeepReply::KEPT) {
    const Result<> kept = co_await continue_from_servers(wanted, partial, deadline);
    if (kept.ok() || kept.error().code() == Code::kCorrupt || deadline.stop.stop_requested()) co_return kept;
  }
  co_return co_await download(partial, std::move(deadline));
}

io::Task<Result<NodeContent::File>> NodeContent::pull_large(const Wanted& wanted, const Download& download,
                                                            io::Deadline deadline) {
  STEPPE_CO_TRY(const Partial partial, co_await claim_partial(wanted));
  bool has_turn = false;
  const Download from_origin = [&](const Partial& into, io::Deadline until) {
    return continue_pull(wanted, download, has_turn, into, std::move(until));
  };

  const Result<> downloaded = co_await download_shared(wanted, partial, from_origin, deadline);
  if (downloaded.ok() && has_turn) co_await give_to_servers(wanted, partial, deadline);
  co_return co_await finish_partial(wanted, partial, downloaded);
}

io::Task<Result<NodeContent::File>> NodeContent::fetch_or_download(const Wanted& wanted, const Download& download,
                                                                   io::Deadline deadline) {
  for (int round = 0; round < kMaxRounds; ++round) {
    Result<File> kept = co_await fetch_from_servers(wanted, {}, deadline);
    if (kept.ok() || deadline.stop.stop_requested()) co_return kept;
    if (kept.error().code() != Code::kNotFound) break;
    if (is_large(wanted.size) && !settings_.is_edge) co_return co_await pull_large(wanted, download, deadline);

    STEPPE_CO_TRY(const Turn turn, co_await await_turn(wanted, deadline));
    if (turn == KeepReply::YOURS) co_return co_await download_and_upload(wanted, download, deadline);
    if (turn != KeepReply::KEPT) break;
  }
  co_return own_way();
}

io::Task<Result<>> NodeContent::offer(Wanted wanted, Download download, io::Deadline deadline) {
  STEPPE_CO_TRY(const Lock held, co_await lock(wanted, deadline));
  STEPPE_CO_TRY(const Turn turn, co_await await_turn(wanted, deadline));
  if (turn == KeepReply::NOT_KEPT) co_return Error(Code::kExhausted, "the servers have no room for it");
  if (turn == KeepReply::KEPT) co_return Result<>();
  STEPPE_CO_TRY_VOID(co_await download_and_upload(wanted, download, deadline));

  // A failed upload is no error of that call.
  STEPPE_CO_TRY(const Turn after, co_await await_turn(wanted, deadline));
  if (after == KeepReply::KEPT) co_return Result<>();
  (void)co_await tell(wanted, keep_step(KeepRequest::RELEASE, 0), deadline);
  co_return Error(Code::kUnavailable, "the servers have not taken it");
}

}  // namespace steppe::content
