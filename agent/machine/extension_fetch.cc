// Decides which extensions an ImageFetch brings, and passes them on. They come before the node is drained.
#include <algorithm>

#include "agent/lib/content_names/shared_name.h"
#include "agent/machine/image_fetch.h"
#include "agent/os/images/fit.h"
#include "agent/os/images/store_files.h"

namespace steppe::machine_api {

void ImageFetch::share_extension(const File& file) {
  schema::SharedFile shared;
  shared.set_digest("sha256:" + file.digest);
  shared.set_size(file.size);
  const std::string name = content::shared_name(shared);
  const bool is_from_servers_only = parts_.told.has_lease() && !parts_.told.has_share();
  if (name == extension_share_ && !is_from_servers_only) return;

  end_extension_share();
  if (is_from_servers_only) return;
  extension_share_ = name;
  extension_source_.emplace(
      images::NeighbourSource::Parts{parts_.loop, parts_.network, parts_.logger, parts_.neighbours, parts_.ask_leader},
      std::move(shared));

  const auto read = [&downloads = parts_.machine.downloads(), digest = file.digest,
                     kept = parts_.machine.extension_file(file.digest)](uint64_t offset, size_t most) {
    std::string bytes = downloads.read_so_far(digest, offset, most);
    if (bytes.empty()) bytes = images::read_piece(kept, offset, most).value_or("");
    return images::Piece{std::move(bytes)};
  };
  parts_.neighbours.offer(name, {images::share_key(parts_.neighbours.node_key(), name), read});
}

void ImageFetch::end_extension_share() {
  parts_.neighbours.withdraw(std::exchange(extension_share_, ""));
  extension_source_.reset();
}

io::Task<std::optional<std::string>> ImageFetch::piece_of_extension(uint64_t offset, uint64_t most) {
  if (!extension_source_) co_return std::nullopt;

  std::optional<images::Piece> piece = co_await extension_source_->next(offset, most, parts_.stop);
  if (piece && piece->rest == images::Piece::Rest::kComing) co_return std::move(piece->bytes);

  if (piece) extension_source_->give_up();
  co_return std::nullopt;
}

io::Task<endpoint::Outcome<std::vector<Receiver::Extension>>> ImageFetch::lacking(std::string image,
                                                                                  const Names& also) {
  STEPPE_CO_TRY(std::vector<Receiver::Extension> named, co_await parts_.machine.extensions_of(std::move(image)));

  const schema::MachineReport& own = parts_.own.report();
  std::erase_if(named, [&](const Receiver::Extension& one) {
    const bool wanted = images::uses_extension(own, one.name) || std::ranges::contains(also, one.name);
    return !wanted || std::ranges::contains(own.extensions(), one.digest);
  });
  co_return named;
}

ImageFetch::Progress ImageFetch::fetch_extensions(std::string image, const Names& also) {
  STEPPE_CO_TRY(const std::vector<Receiver::Extension> wanted, co_await lacking(image, also));
  for (const Receiver::Extension& one : wanted) {
    Transfer transfer{
        .name = "the extension " + one.name, .file = {Kind::kExtension, one.digest, one.size}, .bases = one.bases};
    STEPPE_CO_TRY(const bool here, co_await fetch(std::move(transfer)));
    if (!here) co_return false;

    auto find = [&] { return parts_.machine.downloads().find(Kind::kExtension, one.digest); };
    STEPPE_CO_TRY(std::string path, co_await io::run_blocking(parts_.loop, find));
    co_await remove(Kind::kExtensionDelta);
    STEPPE_CO_TRY_VOID(co_await parts_.machine.keep_extension(std::move(path), parts_.stop));
    co_await remove(Kind::kExtension);

    if (image.empty()) mount_due_ = true;

    // From now on the node offers the kept file, under the same name.
    extension_share_.clear();
    extension_source_.reset();
    parts_.on_new_extension(one.digest);
  }
  co_return true;
}

ImageFetch::Progress ImageFetch::extensions(Names also) {
  called_at_ = parts_.loop.now();
  co_return co_await fetch_extensions("", also);
}

io::Task<Duration> ImageFetch::complete_running_image() {
  endpoint::Outcome<bool> complete = co_await extensions();
  if (mount_due_) {
    const endpoint::Outcome<> mounted = co_await parts_.machine.mount_extensions(parts_.stop);
    mount_due_ = !mounted.ok();
    if (!mounted.ok()) complete = mounted.error();
  }
  if (complete.ok()) co_return *complete ? Duration::max() : Duration::zero();

  if (std::exchange(extension_error_, complete.error().message()) != complete.error().message())
    parts_.logger.warn("this machine lacks an extension of its image", {{"error", extension_error_}});
  co_return std::chrono::seconds(15);
}

}  // namespace steppe::machine_api
