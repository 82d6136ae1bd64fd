// Decides which extensions an ImageFetch brings. They come from the servers alone, and before the node is drained.
#include <algorithm>

#include "agent/machine/image_fetch.h"
#include "agent/os/images/fit.h"

namespace steppe::machine_api {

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
    parts_.on_new_extension();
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
