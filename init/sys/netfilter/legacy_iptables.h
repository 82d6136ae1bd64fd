#pragma once

#include <cstddef>

namespace steppe::netfilter {

// The size of iptables-legacy's filter table, which nftables neither shows nor changes. 0: there is none. Blocks.
size_t legacy_rules_size();

}  // namespace steppe::netfilter
