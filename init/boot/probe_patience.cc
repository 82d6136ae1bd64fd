#include "init/boot/probe_patience.h"

#include <poll.h>
#include <sys/eventfd.h>

namespace steppe::boot {

ProbePatience::ProbePatience(Tell tell, std::chrono::milliseconds period)
    : tell_(tell), period_(period), done_(::eventfd(0, EFD_CLOEXEC)) {
  const auto start = [](void* self) -> void* {
    static_cast<const ProbePatience*>(self)->run();
    return nullptr;
  };
  if (done_ && ::pthread_create(&thread_, nullptr, start, this) != 0) done_.reset();
}

ProbePatience::~ProbePatience() {
  if (!done_) return;

  (void)::eventfd_write(done_.get(), 1);
  ::pthread_join(thread_, nullptr);
}

void ProbePatience::run() const {
  for (int i = 0; i < kPeriods; ++i) {
    pollfd done{done_.get(), POLLIN, 0};
    if (::poll(&done, 1, static_cast<int>(period_.count())) > 0) return;
    tell_("EXTEND_TIMEOUT_USEC=60000000\nSTATUS=waiting for drivers to probe their devices");
  }
  tell_("READY=1\nSTATUS=a driver is still probing; the machine starts meanwhile");
}

}  // namespace steppe::boot
