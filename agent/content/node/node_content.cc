#include "agent/content/node/node_content.h"

#include <algorithm>

#include "agent/content/forms/forms.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/os/images/store_files.h"
#include "init/io/backoff.h"
#include "init/sys/bulk/priority.h"
#include "init/sys/kernel/process.h"
#include "init/upgrade/sha256.h"

namespace steppe::content {
namespace {

using namespace std::chrono_literals;

// Heartbeats share the connection, so a piece must not hold a slow link for long.
constexpr size_t kEdgePieceBytes = 128 << 10;
constexpr Duration kPieceLimit = 2min, kPatienceForServers = 1min, kPatienceForDelta = 5min;

bool is_final(const endpoint::Failure& failure) {
  return failure.code() == Code::kCancelled || failure.http_status() == 400 || failure.http_status() == 409 ||
         failure.http_status() == 501 || (failure.http_status() == 404 && failure.code() == Code::kNotFound);
}

NodeFiles::Forms forms_for(const client::ClusterContent::Wanted& wanted) {
  return wanted.takes_decompressed ? NodeFiles::Forms::kAny : NodeFiles::Forms::kOriginal;
}

}  // namespace

NodeFiles& NodeContent::files_of(const std::string& space) {
  std::unique_ptr<NodeFiles>& files = files_[space];
  if (!files) files = std::make_unique<NodeFiles>(settings_.directory, space);
  return *files;
}

endpoint::CallContext NodeContent::context(const Identity& who, const io::Deadline& deadline, Duration limit) const {
  return {.home = &loop_,
          .token = who.secret,
          .peer = {.role = endpoint::CertificateRole::kClient},
          .deadline = {std::min(deadline.at, loop_.now() + limit), deadline.stop}};
}

schema::ContentReadRequest NodeContent::read_request(const Wanted& wanted) const {
  schema::ContentReadRequest request;
  request.mutable_query()->set_region(settings_.region);
  request.set_namespace_(wanted.space);
  request.set_repository(wanted.repository);
  request.set_digest(wanted.digest);
  request.set_most(settings_.is_edge ? kEdgePieceBytes : kPieceBytes);
  request.set_compress(settings_.is_edge);
  return request;
}

// Tries again for `patience` while no server answers. An error is kNotFound if the servers have refused.
NodeContent::Piece NodeContent::read(schema::ContentReadRequest request, Duration patience, io::Deadline deadline) {
  io::Backoff backoff(loop_, rng_, {250ms, 5s});
  for (const MonoTime until = std::min(deadline.at, loop_.now() + patience);;) {
    const Identity who = settings_.identity();
    request.set_node_id(who.node_id);
    request.set_secret_id(who.secret.reveal());
    auto reply = co_await servers_.call<endpoint::Method::kContentFetch>(request, context(who, deadline, kPieceLimit));
    if (reply.ok()) co_return std::move(**reply);

    const std::string& why = reply.error().message();
    if (deadline.stop.stop_requested()) co_return Error(Code::kCancelled, why);
    if (is_final(reply.error())) co_return Error(Code::kNotFound, why);
    if (loop_.now() >= until) co_return Error(Code::kUnavailable, "no server gives it: " + why);
    STEPPE_CO_TRY_VOID(co_await backoff.wait(deadline.stop));
  }
}

io::Task<Result<std::string>> NodeContent::resolve_tag(Wanted repository, std::string tag, io::Deadline deadline) {
  schema::ContentReadRequest request = read_request(repository);
  request.set_tag(std::move(tag));
  STEPPE_CO_TRY(const auto reply, co_await read(std::move(request), kPatienceForServers, std::move(deadline)));
  if (!is_digest(reply.digest())) co_return Error(Code::kCorrupt, "the server has answered without a digest");
  co_return reply.digest();
}

NodeContent::Write NodeContent::write_to_store(const Wanted& wanted, std::string digest) {
  return std::bind_front(&NodeFiles::write, &files_of(wanted.space), std::move(digest));
}

// Gets the rest of the file or the delta that `first` begins.
io::Task<Result<>> NodeContent::transfer(const Wanted& wanted, schema::ContentReadRequest request,
                                         schema::ContentReadReply first, Write write, io::Deadline deadline) {
  const std::string digest = first.has_delta() ? first.delta().digest() : wanted.digest;
  const uint64_t size = first.has_delta() ? first.delta().size() : first.size();
  request.mutable_query()->set_allow_stale(true);

  for (schema::ContentReadReply piece = std::move(first);;) {
    const auto take = [&]() -> endpoint::Outcome<uint64_t> {
      if (piece.compressed()) {
        STEPPE_TRY(*piece.mutable_data(), decompressed_piece(piece.data(), request.most()));
      }
      return write(request.offset(), size, as_bytes(piece.data()));
    };
    STEPPE_CO_TRY(const uint64_t arrived, co_await bulk::run(loop_, take));
    if (wanted.on_progress) wanted.on_progress({arrived, size});
    if (arrived == size) co_return Result<>();

    request.set_offset(arrived);
    STEPPE_CO_TRY(piece, co_await read(request, kPatienceForServers, deadline));
    if (piece.data().empty() || (digest != wanted.digest && piece.delta().digest() != digest))
      co_return Error(Code::kCorrupt, "the server's file has ended early");
  }
}

io::Task<Result<>> NodeContent::fetch_by_delta(const Wanted& wanted, io::Deadline deadline) {
  NodeFiles& files = files_of(wanted.space);
  const std::vector<std::string> bases =
      co_await io::run_blocking(loop_, [&] { return files.bases(forms_for(wanted)); });
  if (bases.empty()) co_return Result<>();

  schema::ContentReadRequest request = read_request(wanted);
  request.mutable_bases()->Add(bases.begin(), bases.end());
  request.set_decompressed(wanted.takes_decompressed);
  io::Backoff backoff(loop_, rng_, {500ms, 10s});
  schema::ContentReadReply first;
  for (const MonoTime until = loop_.now() + kPatienceForDelta; loop_.now() < until;) {
    STEPPE_CO_TRY(first, co_await read(request, {}, deadline));
    if (!first.preparing()) break;
    STEPPE_CO_TRY_VOID(co_await backoff.wait(deadline.stop));
  }

  const schema::ContentDelta delta = first.delta();
  if (!first.has_delta()) co_return Result<>();
  if (!std::ranges::contains(bases, delta.base()) || !is_digest(delta.digest()) || !is_digest(delta.result_digest()) ||
      (!wanted.takes_decompressed && delta.result_digest() != wanted.digest))
    co_return Error(Code::kCorrupt, "the server has offered another delta than was asked for");

  request.clear_bases();
  request.add_bases(delta.base());
  STEPPE_CO_TRY_VOID(co_await transfer(wanted, std::move(request), std::move(first),
                                       write_to_store(wanted, delta.digest()), deadline));
  STEPPE_CO_TRY_VOID(co_await bulk::run(loop_, [&] { return files.apply(delta, wanted.digest); }));
  logger_.info("a file came as a delta",
               {{"digest", wanted.digest}, {"bytes", delta.size()}, {"of", delta.result_size()}});
  co_return Result<>();
}

io::Task<Result<NodeContent::File>> NodeContent::fetch_from_servers(const Wanted& wanted, Duration patience,
                                                                    io::Deadline deadline) {
  NodeFiles& files = files_of(wanted.space);
  const auto open = [&] { return files.open(wanted.digest, forms_for(wanted)); };
  if (std::optional<File> kept = co_await io::run_blocking(loop_, open)) co_return *std::move(kept);

  // An artifact's size is not known beforehand.
  if (settings_.is_edge && (wanted.size >= kSmallestForDelta || wanted.repository.empty())) {
    const Result<> applied = co_await fetch_by_delta(wanted, deadline);
    if (std::optional<File> made = co_await io::run_blocking(loop_, open)) co_return *std::move(made);

    // A link that fails is no reason to fetch more.
    if (!applied.ok() && applied.error().code() == Code::kUnavailable) co_return applied.error();
    if (!applied.ok() && applied.error().code() != Code::kNotFound)
      logger_.warn("a delta has failed, so the whole file is fetched", {{"error", applied.error()}});
  }

  // Each node of a site asks this, so the first piece is a small one.
  schema::ContentReadRequest request = read_request(wanted);
  request.set_most(is_large(wanted.size) ? 1 : kEdgePieceBytes);
  STEPPE_CO_TRY(schema::ContentReadReply first, co_await read(request, patience, deadline));
  if (first.size() == 0 && digits_of(wanted.digest) == hex(upgrade::sha256({}))) {
    STEPPE_CO_TRY(kernel::Fd empty, kernel::memory_file("empty"));
    co_return File{std::move(empty)};
  }
  if (!settings_.server_files.empty() && !wanted.repository.empty() && first.size() > first.data().size()) {
    Result<File> shared = co_await open_in_place(wanted, deadline);
    if (shared.ok() || deadline.stop.stop_requested()) co_return shared;
  }
  if (is_large(first.size())) {
    Wanted sized = wanted;
    sized.size = first.size();
    co_return co_await fetch_large(sized, deadline);
  }

  STEPPE_CO_TRY_VOID(co_await transfer(wanted, read_request(wanted), std::move(first),
                                       write_to_store(wanted, wanted.digest), deadline));
  std::optional<File> whole = co_await io::run_blocking(loop_, open);
  if (!whole) co_return Error(Code::kIo, "the file was removed as soon as it had arrived");

  // The open descriptor outlasts the name.
  if (!keeps(wanted)) (void)co_await io::run_blocking(loop_, [&] { return files.remove(wanted.digest), true; });
  co_return *std::move(whole);
}

io::Task<void> NodeContent::trim() {
  std::set<std::string> busy;
  for (const auto& [digits, space] : busy_) busy.insert(digits);

  const auto work = [directory = settings_.directory, &busy, now = loop_.wall()] {
    const Result<kernel::FileSystemUsage> usage = images::usage_of(directory);
    if (usage.ok()) trim_node_files(directory, usage->total / 10, busy, now);
    return true;
  };
  (void)co_await io::run_blocking(loop_, work);
}

io::Task<Result<NodeContent::Lock>> NodeContent::lock(const Wanted& wanted, io::Deadline deadline) {
  const std::pair key(digits_of(wanted.digest), wanted.space);
  while (!busy_.insert(key).second) STEPPE_CO_TRY_VOID(co_await freed_.wait(deadline));
  co_return Lock(this, [this, key](void*) {
    busy_.erase(key);
    freed_.pulse();
  });
}

io::Task<Result<NodeContent::File>> NodeContent::fetch(Wanted wanted, Download download, io::Deadline deadline) {
  if (!is_digest(wanted.digest)) co_return Error(Code::kInvalid, "the file has no SHA-256 digest");
  STEPPE_CO_TRY(const Lock held, co_await lock(wanted, deadline));

  Result<File> file;
  if (download) file = co_await fetch_or_download(wanted, download, std::move(deadline));
  else file = co_await fetch_from_servers(wanted, kPatienceForServers, std::move(deadline));
  if (file.ok() && keeps(wanted)) co_await trim();
  co_return file;
}

}  // namespace steppe::content
