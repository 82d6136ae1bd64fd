#include "init/sys/health/pi_firmware.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>

#include <array>
#include <cerrno>
#include <charconv>
#include <string_view>

#include "init/sys/kernel/host_file.h"

namespace steppe::health {
namespace {

// The kernel installs no header for this device. The layouts are those of its vchiq_ioctl.h.
struct VchiqService {
  struct Parameters {
    int32_t name = 0x47434d44;  // "GCMD"
    void *callback = nullptr, *user_data = nullptr;
    int16_t version = 1, least_version = 1;
  } parameters;
  int32_t is_open = 1, is_vchi = 1;
  uint32_t handle = 0;
};
struct VchiqElement {
  const void* data;
  uint32_t size;
};
struct VchiqQueued {
  uint32_t handle, count;
  const VchiqElement* elements;
};
struct VchiqDequeued {
  uint32_t handle;
  int32_t blocks;
  uint32_t size;
  void* buffer;
};

constexpr unsigned kVchiq = 0xc4;
constexpr unsigned long kVchiqConnect = _IO(kVchiq, 0), kVchiqCreate = _IOWR(kVchiq, 2, VchiqService),
                        kVchiqQueue = _IOW(kVchiq, 4, VchiqQueued), kVchiqDequeue = _IOWR(kVchiq, 8, VchiqDequeued),
                        kVchiqRelease = _IO(kVchiq, 13);

// The answer is a status of four bytes, and then "throttled=0x50005".
std::optional<uint32_t> await_throttled(const kernel::Fd& device, uint32_t handle) {
  constexpr std::string_view kPrefix = "throttled=0x";
  constexpr int kTries = 100, kPauseMs = 10;
  std::array<char, 4096> buffer{};
  VchiqDequeued wanted{handle, 0, buffer.size() - 1, buffer.data()};
  for (int tries = 0; tries < kTries && ::ioctl(device.get(), kVchiqDequeue, &wanted) < 0 && errno == EAGAIN; ++tries)
    ::poll(nullptr, 0, kPauseMs);

  const std::string_view answer(buffer.data() + sizeof(uint32_t));
  if (!answer.starts_with(kPrefix)) return std::nullopt;
  uint32_t bits = 0;
  const auto parsed = std::from_chars(answer.begin() + kPrefix.size(), answer.end(), bits, 16);
  return parsed.ec == std::errc() ? std::optional(bits) : std::nullopt;
}

}  // namespace

std::optional<uint32_t> ask_pi_throttled(const std::string& root) {
  const Result<kernel::Fd> device = kernel::open_host(root + "dev/vchiq", O_RDWR);
  VchiqService service;
  if (!device.ok() || ::ioctl(device->get(), kVchiqConnect, 0) != 0) return std::nullopt;
  if (::ioctl(device->get(), kVchiqCreate, &service) != 0) return std::nullopt;

  static constexpr char kCommand[] = "get_throttled";
  const VchiqElement element{kCommand, sizeof kCommand};
  const VchiqQueued queued{service.handle, 1, &element};
  std::optional<uint32_t> bits;
  if (::ioctl(device->get(), kVchiqQueue, &queued) == 0) bits = await_throttled(*device, service.handle);

  (void)::ioctl(device->get(), kVchiqRelease, static_cast<unsigned long>(service.handle));
  return bits;
}

}  // namespace steppe::health
