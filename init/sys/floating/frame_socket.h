#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "init/base/result.h"
#include "init/sys/kernel/fd.h"

namespace steppe::kernel {

inline constexpr size_t kOffloadHeaderBytes = 10;  // struct virtio_net_hdr

struct FrameChoice {
  struct Byte {
    uint32_t offset = 0;  // in the frame
    uint8_t value = 0;
  };

  uint16_t ether_type = 0;
  std::vector<Byte> bytes = {};  // All must match.
  // Each frame follows a header about its pending checksum and segmentation, so it can be sent on as it came.
  bool has_offload_header = false;
};

// Opens a non-blocking packet(7) socket that reads and writes whole Ethernet frames on one link. It receives neither
// frames for other hosts nor those of the link's VLANs. Needs CAP_NET_RAW.
Result<Fd> open_frame_socket(int link, const FrameChoice& choice);

}  // namespace steppe::kernel
