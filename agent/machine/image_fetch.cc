#include "agent/machine/image_fetch.h"

#include <algorithm>
#include <format>

#include "init/io/wait.h"
#include "init/sys/bulk/priority.h"

namespace steppe::machine_api {
namespace {

using namespace std::chrono_literals;
using endpoint::Outcome;

constexpr Duration kFetchWithoutLooking = 10s;  // at the lease, which may have ended
constexpr uint64_t kFetchPiece = 256 << 10;  // Heartbeats share the connection.
constexpr Duration kSourceMayBeLate = 10s;  // It may have got its lease at the same moment.
constexpr Duration kAskSourceAgain = 250ms;
constexpr Duration kSourceMayWait = 5min;  // for its own source
constexpr images::NeighbourLink::Patience kPatienceForImage{.greeting = 15s, .piece = 30s};
constexpr const char* kImageShare = "the image";
constexpr Duration kAskForDeltaAgain = 1s;
constexpr int kMostWaitsForDelta = 180;
constexpr Duration kDownloadsKept = std::chrono::days(7);

// What the servers say may be different the next time.
endpoint::Failure failed_request(const std::string& name, const std::string& why) {
  return {500, Code::kUnavailable, std::format("fetching {}: {}", name, why)};
}

}  // namespace

ImageFetch::ImageFetch(Parts parts)
    : parts_(std::move(parts)),
      image_link_(parts_.loop, parts_.network, kPatienceForImage, images::NeighbourLink::Asks::kOnDemand),
      needed_at_(parts_.loop.now()) {}

void ImageFetch::begin_lease() {
  sources_.assign(parts_.told.lease().sources().begin(), parts_.told.lease().sources().end());
  leased_at_ = grown_at_ = parts_.loop.now();
  transfer_ = {};
}

bool ImageFetch::has_time() const {
  return parts_.loop.now() - called_at_ < kFetchWithoutLooking && !parts_.stop.stop_requested();
}

// ---- Files ----

io::Task<void> ImageFetch::remove(Kind kind) {
  auto work = [this, kind] {
    parts_.machine.downloads().remove(kind);
    return true;
  };
  (void)co_await io::run_blocking(parts_.loop, work);
}

// An image that has not reached a slot is kept for the next rollout.
io::Task<void> ImageFetch::remove_unneeded() {
  auto list = [this] { return parts_.machine.downloads().list(Kind::kImage); };
  const std::vector<images::Store::File> files = co_await io::run_blocking(parts_.loop, list);
  const auto was_staged = [&own = parts_.own.report()](const images::Store::File& file) {
    return std::ranges::contains(own.images(), file.digest) || std::ranges::contains(own.refused(), file.digest);
  };
  if (std::ranges::none_of(files, was_staged) && parts_.loop.now() - needed_at_ < kDownloadsKept) co_return;

  needed_at_ = parts_.loop.now();
  for (const Kind kind : {Kind::kExtensionDelta, Kind::kExtension, Kind::kImageDelta, Kind::kImage})
    co_await remove(kind);
}

io::Task<void> ImageFetch::follow_share(std::string ip) {
  const schema::LeaseReply& told = parts_.told;
  const schema::MachineReport& own = parts_.own.report();
  *expects_more_ = told.lease().order() == "fetch" && !own.fetched() && own.error().empty();

  const auto read = [&downloads = parts_.machine.downloads(), expects_more = expects_more_,
                     digest = told.share().digest()](uint64_t offset, size_t most) {
    const auto rest = *expects_more ? images::Piece::Rest::kComing : images::Piece::Rest::kLost;
    const std::string delta = images::take_delta_prefix(offset);
    return images::Piece{downloads.read_so_far(delta.empty() ? digest : delta, offset, most), rest};
  };
  parts_.neighbours.listen_at(std::move(ip));
  if (told.share().digest().empty()) parts_.neighbours.withdraw(kImageShare);
  else parts_.neighbours.offer(kImageShare, {Secret(told.share().key()), read});

  if (told.has_share() || told.has_lease()) needed_at_ = parts_.loop.now();
  else co_await remove_unneeded();
}

void ImageFetch::close() {
  parts_.neighbours.withdraw(kImageShare);
  end_extension_share();
}

// Gives how much is here. A wrong digest may be a neighbour's fault, or a power cut's, so the servers are asked once more.
io::Task<Outcome<uint64_t>> ImageFetch::keep(const File& file, uint64_t offset, std::string piece) {
  auto work = [&] { return parts_.machine.downloads().write(file, offset, as_bytes(piece)); };
  const Outcome<uint64_t> have = co_await bulk::run(parts_.loop, work);
  if (have.ok() || have.error().http_status() != 400 || std::exchange(transfer_.began_again, true)) co_return have;

  parts_.logger.warn("a download begins again, from the servers", {{"error", have.error().message()}});
  sources_.clear();
  if (file.kind == Kind::kExtension && extension_source_) {
    extension_source_->reject();
    extension_source_->give_up();
  }
  co_return uint64_t{0};
}

// ---- Pieces ----

// Empty: not yet. Nullopt: not from them.
io::Task<std::optional<std::string>> ImageFetch::piece_of_neighbours(const File& file, uint64_t offset, uint64_t most) {
  if (file.kind == Kind::kExtension) co_return co_await piece_of_extension(offset, most);
  if (file.kind == Kind::kExtensionDelta) co_return std::nullopt;
  if (file.kind == Kind::kImageDelta) offset = images::offset_in_delta(file.digest, offset);

  while (!sources_.empty() && parts_.told.has_share() && !parts_.stop.stop_requested()) {
    images::NeighbourLink::Source source{sources_.front(), Secret(parts_.told.share().key())};
    Result<images::Piece> piece = co_await image_link_.fetch(std::move(source), offset, most, parts_.stop);
    const MonoTime now = parts_.loop.now();
    const bool is_coming = piece.ok() && piece->rest == images::Piece::Rest::kComing;
    if (is_coming && (!piece->bytes.empty() || now - grown_at_ < kSourceMayWait)) co_return std::move(piece->bytes);
    if (now - leased_at_ < kSourceMayBeLate) {
      (void)co_await io::sleep_for(parts_.loop, kAskSourceAgain, parts_.stop);
      co_return std::string();
    }

    parts_.logger.info("a neighbour does not pass the image on",
                       {{"address", sources_.front()}, {"why", piece.ok() ? "it gets none" : piece.error().message()}});
    sources_.pop_front();
    grown_at_ = now;
  }
  co_return std::nullopt;
}

// Empty: the step has changed.
io::Task<Outcome<std::string>> ImageFetch::piece_of_servers(uint64_t offset, uint64_t most) {
  const bool of_delta = transfer_.step == Step::kDelta;
  schema::ImageReadRequest request;
  request.set_digest(transfer_.file.digest);
  request.set_offset(offset);
  request.set_most(most);
  if (of_delta) request.add_bases(transfer_.delta.base());

  Outcome<schema::ImageReadReply> reply = co_await parts_.ask_servers(std::move(request));
  if (!reply.ok()) co_return failed_request(transfer_.name, reply.error().message());

  // The server has restarted, or another one has answered.
  if (of_delta && reply->delta().digest() != transfer_.delta.digest()) {
    co_await wait_for_delta();
    co_return std::string();
  }
  if (reply->data().empty())
    co_return Error(Code::kCorrupt, std::format("fetching {}: a server's copy is too short", transfer_.name));
  co_return std::move(*reply->mutable_data());
}

ImageFetch::Progress ImageFetch::download(File file) {
  const uint64_t bandwidth = parts_.told.lease().bandwidth();
  const Step step = transfer_.step;
  STEPPE_CO_TRY(uint64_t have, co_await keep(file, 0, {}));
  if (file.kind == Kind::kExtension) share_extension(file);

  while (have < file.size && transfer_.step == step && has_time()) {
    const MonoTime began = parts_.loop.now();
    const uint64_t most = std::min({kFetchPiece, file.size - have, bandwidth == 0 ? kFetchPiece : bandwidth});
    std::optional<std::string> piece = co_await piece_of_neighbours(file, have, most);
    if (!piece) {
      STEPPE_CO_TRY(piece, co_await piece_of_servers(have, most));
    }
    const uint64_t bytes = piece->size();
    if (bytes == 0) continue;

    STEPPE_CO_TRY(have, co_await keep(file, have, *std::move(piece)));
    needed_at_ = grown_at_ = parts_.loop.now();

    if (bandwidth == 0) continue;
    const Duration due(static_cast<int64_t>(bytes * 1'000'000'000 / bandwidth));
    STEPPE_CO_TRY_VOID(co_await io::sleep_until(parts_.loop, began + due, parts_.stop));
  }

  if (have == file.size) image_link_.hang_up();
  co_return have == file.size;
}

// ---- Steps ----

io::Task<void> ImageFetch::wait_for_delta() {
  transfer_.step = ++transfer_.waits < kMostWaitsForDelta ? Step::kAsking : Step::kWhole;
  (void)co_await io::sleep_for(parts_.loop, kAskForDeltaAgain, parts_.stop);
}

Receiver::Done ImageFetch::ask_for_delta(uint64_t missing) {
  schema::ImageReadRequest request;
  request.set_digest(transfer_.file.digest);
  request.mutable_bases()->Assign(transfer_.bases.begin(), transfer_.bases.end());
  const Outcome<schema::ImageReadReply> reply = co_await parts_.ask_servers(std::move(request));
  if (!reply.ok()) co_return failed_request(transfer_.name, reply.error().message());

  transfer_.delta = reply->delta();
  transfer_.step = reply->has_delta() && reply->delta().size() < missing ? Step::kDelta : Step::kWhole;
  if (reply->preparing()) co_await wait_for_delta();
  co_return Outcome<>();
}

Receiver::Done ImageFetch::apply_delta(const File& delta) {
  images::Downloads& downloads = parts_.machine.downloads();
  delta::Paths paths{.base = transfer_.delta.base()};
  auto prepare = [&]() -> Outcome<> {
    STEPPE_TRY(paths.delta, downloads.find(delta.kind, delta.digest));
    STEPPE_TRY(paths.target, downloads.begin_rebuild(transfer_.file));
    return {};
  };
  STEPPE_CO_TRY_VOID(co_await io::run_blocking(parts_.loop, prepare));

  STEPPE_CO_TRY_VOID(co_await parts_.machine.rebuild(paths, Bytes{transfer_.file.size}, parts_.stop));

  auto verify = [&] { return downloads.finish_rebuild(transfer_.file); };
  co_return co_await bulk::run(parts_.loop, verify);
}

ImageFetch::Progress ImageFetch::fetch_by_delta() {
  const Kind kind = transfer_.file.kind == Kind::kImage ? Kind::kImageDelta : Kind::kExtensionDelta;
  const File delta{kind, transfer_.delta.digest(), transfer_.delta.size()};
  Outcome<bool> done = co_await download(delta);
  if (done.value_or(false)) {
    const Outcome<> applied = co_await apply_delta(delta);
    if (!applied.ok()) done = applied.error();
  }
  if (done.ok() || done.error().code() == Code::kUnavailable || parts_.stop.stop_requested()) co_return done;

  parts_.logger.warn("a delta failed, so the whole file is fetched",
                     {{"file", transfer_.name}, {"error", done.error().message()}});
  transfer_.step = Step::kWhole;
  transfer_.began_again = false;
  co_await remove(kind);
  co_return false;
}

ImageFetch::Progress ImageFetch::fetch(Transfer wanted) {
  STEPPE_CO_TRY(const uint64_t have, co_await keep(wanted.file, 0, {}));
  if (have == wanted.file.size) co_return true;

  const schema::Lease& lease = parts_.told.lease();
  awaits_uplink_ = lease.order() == "fetch" && !lease.metered() && parts_.on_metered_uplink();
  if (awaits_uplink_) co_return endpoint::Failure(500, Code::kUnavailable, "waits for an uplink that is not metered");

  if (wanted.bases.empty()) wanted.step = Step::kWhole;
  if (wanted.file.digest != transfer_.file.digest) transfer_ = std::move(wanted);

  bool done = false;
  while (!done && has_time()) {
    if (transfer_.step == Step::kAsking) {
      STEPPE_CO_TRY_VOID(co_await ask_for_delta(transfer_.file.size - have));
    } else if (transfer_.step == Step::kDelta) {
      STEPPE_CO_TRY(done, co_await fetch_by_delta());
    } else {
      STEPPE_CO_TRY(done, co_await download(transfer_.file));
    }
  }
  if (!done) co_return false;

  const bool by_delta = transfer_.step == Step::kDelta;
  parts_.logger.info(by_delta ? "fetched as a delta" : "fetched whole",
                     {{"file", transfer_.name}, {"bytes", by_delta ? transfer_.delta.size() : transfer_.file.size}});
  co_return true;
}

ImageFetch::Progress ImageFetch::image(Names also) {
  called_at_ = parts_.loop.now();
  const schema::Lease& lease = parts_.told.lease();
  const schema::MachineReport& own = parts_.own.report();
  Names bases(own.images().begin(), own.images().end());
  std::ranges::stable_partition(bases, [&](const std::string& digest) { return digest == own.digest(); });

  Transfer wanted{.name = "the image", .file = {Kind::kImage, lease.digest(), lease.size()}, .bases = std::move(bases)};
  STEPPE_CO_TRY(const bool here, co_await fetch(std::move(wanted)));
  if (!here) co_return false;
  co_return co_await fetch_extensions(lease.digest(), also);
}

}  // namespace steppe::machine_api
