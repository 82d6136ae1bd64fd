#pragma once

#include <string>
#include <vector>

#include "agent/client/floating/local_networks.h"
#include "agent/client/network/attachment.h"

namespace steppe::schema {
class Allocation;
}

// Where the ports of a floating address lead.
namespace steppe::floating {

struct Forward {
  uint8_t protocol = 0;
  uint16_t port = 0;
  kernel::IpAddress to;
  uint16_t to_port = 0;
  std::string network_id;  // of the namespace that listens; empty: the host's
  bool operator==(const Forward&) const = default;
};

struct AddressPorts {
  std::vector<Forward> forwards;
  std::string problem;  // why a port is left out although it should answer
};

// A port that the job has confined to the loopback address or to another host network is left out. A port of the host
// is forwarded to the node's own address, since its program may listen only there. Pure.
AddressPorts ports_of(const schema::Allocation& alloc, const std::vector<const network::Attachment*>& attachments,
                      const LocalNetwork& network);

}  // namespace steppe::floating
