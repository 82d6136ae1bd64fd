// The LeaseFollower's part in extensions. They come from the servers alone, and before the node is drained.
#include <algorithm>

#include "agent/machine/lease_follower.h"
#include "agent/schema/rollout.pb.h"

namespace steppe::machine_api {

// True: it is on the machine now.
io::Task<endpoint::Outcome<bool>> LeaseFollower::fetch_extension(Replaceable::Extension wanted, MonoTime until) {
  constexpr uint64_t kPiece = 512 << 10;
  const uint64_t bandwidth = told_.lease().bandwidth();
  schema::ImageReadRequest request;
  request.set_node_id(who_.node_id);
  request.set_secret_id(std::string(who_.node_secret.reveal()));
  request.set_digest(wanted.digest);
  request.set_most(bandwidth == 0 ? kPiece : std::min(kPiece, bandwidth));
  STEPPE_CO_TRY(uint64_t have, co_await parts_.machine.receive_extension(wanted, 0, {}));
  while (have < wanted.size) {
    const MonoTime began = parts_.loop.now();
    if (began >= until || stop_.stop_requested()) co_return false;
    request.set_offset(have);
    const auto piece =
        co_await parts_.servers.call<endpoint::Method::kImageFetch>(request, context(std::chrono::minutes(1)));
    if (!piece.ok() || (*piece)->data().empty()) {
      const std::string why = piece.ok() ? "a server's copy is too short" : piece.error().message();
      co_return endpoint::rpc_error("fetching the extension " + wanted.name + ": " + why);
    }
    const uint64_t bytes = (*piece)->data().size();
    STEPPE_CO_TRY(have, co_await parts_.machine.receive_extension(wanted, have, std::move(*(*piece)->mutable_data())));
    if (bandwidth == 0) continue;
    const Duration due(static_cast<int64_t>(bytes * 1'000'000'000 / bandwidth));
    STEPPE_CO_TRY_VOID(co_await io::sleep_until(parts_.loop, began + due, stop_));
  }
  looked_ = false;
  STEPPE_CO_TRY_VOID(co_await parts_.machine.keep_extension(wanted, stop_));
  co_return true;
}

// True: the machine has all that the image names. Returns after a while in any case, so that the lease is looked at.
io::Task<endpoint::Outcome<bool>> LeaseFollower::fetch_extensions(std::string image) {
  const MonoTime until = parts_.loop.now() + std::chrono::seconds(10);
  STEPPE_CO_TRY(std::vector<Replaceable::Extension> wanted, co_await parts_.machine.extensions_of(image));
  std::erase_if(wanted, [&](const auto& one) { return std::ranges::contains(own_.report().extensions(), one.digest); });
  for (const Replaceable::Extension& one : wanted) {
    STEPPE_CO_TRY(const bool here, co_await fetch_extension(one, until));
    if (!here) co_return false;
  }
  if (image.empty() && !wanted.empty()) STEPPE_CO_TRY_VOID(co_await parts_.machine.mount_extensions(stop_));
  co_return true;
}

// A machine that was started over the network has none of its image's extensions. Gives when to try again.
io::Task<Duration> LeaseFollower::complete_running_image() {
  const endpoint::Outcome<bool> complete = co_await fetch_extensions("");
  if (complete.ok()) co_return *complete ? Duration::max() : Duration::zero();
  if (std::exchange(extension_error_, complete.error().message()) != complete.error().message())
    parts_.logger.warn("this machine lacks an extension of its image", {{"error", extension_error_}});
  co_return std::chrono::seconds(15);
}

}  // namespace steppe::machine_api
