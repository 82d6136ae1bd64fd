#include "agent/content/sharing/node_sharing.h"

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <utility>

#include "agent/content/sharing/shared_download.h"
#include "agent/lib/content_names/shared_name.h"
#include "agent/os/images/store_files.h"
#include "init/sys/bulk/priority.h"

namespace steppe::content {
namespace {

using namespace std::chrono_literals;
using images::Piece;

constexpr Duration kLinger = 1min, kLookEvery = 1min, kAnnounceLimit = 20s;
constexpr Duration kFirstRetry = 1s, kLastRetry = 10min;
// While the leader does not answer, each file of a model is not to wait for it again.
constexpr Duration kLeaderSilent = 10s;

struct ArrivingFile {
  kernel::Fd data;
  std::atomic<bool> is_whole = false;

  Piece read(uint64_t offset, size_t most) const {
    const Piece::Rest rest = is_whole ? Piece::Rest::kNone : Piece::Rest::kComing;
    Result<std::string> bytes = images::read_piece(data, offset, most);
    return bytes.ok() ? Piece{*std::move(bytes), rest} : Piece{.rest = Piece::Rest::kLost};
  }
};

// It holds no descriptor, so a file that is removed frees its room.
Piece read_whole_file(const std::string& path, uint64_t offset, size_t most) {
  Result<std::string> bytes = images::read_piece(path, offset, most);
  return bytes.ok() ? Piece{*std::move(bytes), Piece::Rest::kNone} : Piece{.rest = Piece::Rest::kLost};
}

}  // namespace

NodeSharing::NodeSharing(images::NeighbourSource::Parts parts, Settings settings)
    : parts_(std::move(parts)),
      settings_(std::move(settings)),
      files_(settings_.directory, settings_.max_used_percent),
      leader_silent_until_(parts_.loop.now()) {}

io::Task<endpoint::Outcome<schema::ContentShareReply>> NodeSharing::ask_leader(schema::ContentShareRequest request,
                                                                               io::Deadline deadline) {
  if (parts_.loop.now() < leader_silent_until_) co_return Error(Code::kUnavailable, "the leader has not answered");

  request.set_held_version(held_version_);
  auto reply = co_await parts_.ask_leader(std::move(request), deadline);
  if (!reply.ok() && parts_.loop.now() >= deadline.at) leader_silent_until_ = parts_.loop.now() + kLeaderSilent;
  if (reply.ok() && reply->lacks_held() && !held_.empty() && !std::exchange(leader_lacks_held_, true)) look_again();
  co_return reply;
}

io::Task<void> NodeSharing::follow_address() {
  std::string ip = co_await io::run_blocking(parts_.loop, settings_.own_ip);
  parts_.neighbours.listen_at(std::move(ip));
}

void NodeSharing::share(const std::string& name, decltype(images::Neighbours::Share::read) read) {
  parts_.neighbours.offer(name, {images::share_key(parts_.neighbours.node_key(), name), std::move(read)});
}

io::Task<Result<>> NodeSharing::download(Wanted wanted, const client::PartialDownload& partial, FromOrigin from_origin,
                                         io::Deadline deadline) {
  if (wanted.size != 0 && wanted.size < kSmallest.count) co_return co_await from_origin(std::move(deadline));

  const auto arriving = std::make_shared<ArrivingFile>();
  STEPPE_CO_TRY(arriving->data, co_await io::run_blocking(parts_.loop, [&] { return partial.open_for_reading(); }));
  co_await follow_address();

  schema::SharedFile file = shared_file_of(wanted);
  const std::string name = shared_name(file);
  const auto entry = downloading_.insert(name);
  lingering_.erase(name);
  share(name, std::bind_front(&ArrivingFile::read, arriving));

  images::NeighbourSource::Parts parts = parts_;
  parts.ask_leader = std::bind_front(&NodeSharing::ask_leader, this);
  SharedDownload download(parts, wanted, partial, from_origin);
  const Result<> done = co_await download.run(std::move(deadline));

  downloading_.erase(entry);
  if (!done.ok()) {
    parts_.neighbours.withdraw(name);
    co_return done;
  }

  arriving->is_whole = true;
  file.set_size(partial.arrived().count);
  lingering_[name] = {std::move(file), parts_.loop.now() + kLinger};
  look_again();
  co_return done;
}

// Failing to offer a file only costs a neighbour a download.
io::Task<void> NodeSharing::change_files(std::function<Result<>()> change) {
  const Result<io::Permits::Held> turn = co_await files_turn_.take();
  const Result<> changed = co_await bulk::run(parts_.loop, std::move(change));
  if (!changed.ok()) parts_.logger.warn("a file is not offered to neighbours", {{"error", changed.error()}});
  look_again();
}

io::Task<void> NodeSharing::offer(Wanted file, std::string path) {
  const schema::SharedFile shared = shared_file_of(file);
  const auto link = [&]() -> Result<> {
    std::error_code failed;
    if (std::filesystem::file_size(path, failed) < kSmallest.count || failed) return {};
    return files_.link(shared, std::filesystem::absolute(path, failed));
  };
  co_await change_files(link);
}

io::Task<void> NodeSharing::keep(Wanted file, const client::PartialDownload& partial) {
  if (partial.arrived().count < kSmallest.count) co_return;
  co_await change_files([&] { return files_.keep(shared_file_of(file), partial); });
}

// Also brings the shares in line with the files.
io::Task<schema::HeldFiles> NodeSharing::find_held() {
  schema::HeldFiles held;
  std::vector<schema::HeldImage> images = co_await io::run_blocking(parts_.loop, settings_.images);
  for (schema::HeldImage& image : images) {
    if (image.size() >= kSmallestPreferredFile && std::cmp_less(held.images_size(), kMaxHeldFiles))
      *held.add_images() = std::move(image);
  }

  const Result<io::Permits::Held> turn = co_await files_turn_.take();
  const auto sweep = [this, now = parts_.loop.wall()] { return files_.sweep(now); };
  const std::vector<OfferedFiles::Entry> entries = co_await io::run_blocking(parts_.loop, sweep);

  std::set<std::string> gone = std::exchange(offered_, {});
  for (const OfferedFiles::Entry& entry : entries) {
    const std::string name = shared_name(entry.file);
    if (downloading_.contains(name)) continue;
    share(name, std::bind_front(read_whole_file, entry.path));
    offered_.insert(name);
    lingering_.erase(name);
    *held.add_files() = entry.file;
  }

  for (const auto& [name, lingering] : std::exchange(lingering_, {})) {
    gone.insert(name);
    if (parts_.loop.now() >= lingering.until) continue;
    lingering_[name] = lingering;
    if (lingering.file.size() >= kSmallest.count && std::cmp_less(held.files_size(), kMaxHeldFiles))
      *held.add_files() = lingering.file;
  }

  for (const std::string& name : gone) {
    if (!offered_.contains(name) && !lingering_.contains(name) && !downloading_.contains(name))
      parts_.neighbours.withdraw(name);
  }
  std::ranges::sort(*held.mutable_files(), {}, &shared_name<schema::SharedFile>);
  co_return held;
}

// A report without a change finds out whether the leader is a new one.
io::Task<void> NodeSharing::announce(schema::HeldFiles held, std::stop_token stop) {
  if (std::string encoded = held.SerializeAsString(); encoded != held_) {
    held_ = std::move(encoded);
    ++held_version_;
    leader_lacks_held_ = true;
  }
  if (!leader_lacks_held_ && (held_.empty() || settings_.is_edge)) co_return;
  co_await follow_address();

  schema::ContentShareRequest request;
  request.set_address(parts_.neighbours.address());
  request.set_key(parts_.neighbours.node_key().reveal());
  if (leader_lacks_held_) *request.mutable_held() = std::move(held);

  const auto reply = co_await ask_leader(std::move(request), io::Deadline::in(parts_.loop, kAnnounceLimit, stop));
  if (reply.ok() && !reply->lacks_held()) leader_lacks_held_ = false;
}

// A node is not registered when it starts, and a leader of the previous release refuses every report.
io::Task<void> NodeSharing::run(std::stop_token stop) {
  Duration retry = kFirstRetry;
  while (!stop.stop_requested()) {
    changed_.reset();
    schema::HeldFiles held = co_await find_held();
    co_await announce(std::move(held), stop);

    const Duration pause = leader_lacks_held_ ? retry : kLookEvery;
    retry = leader_lacks_held_ ? std::min(2 * retry, kLastRetry) : kFirstRetry;
    (void)co_await changed_.wait(io::Deadline::in(parts_.loop, pause, stop));
  }
}

}  // namespace steppe::content
