#pragma once

#include <memory>

#include "init/io/loop.h"
#include "init/io/stream.h"

// Sockets by their descriptors, for those that are handed from one process to another. Defined in posix_net.cc.
namespace steppe::io {

// A listening TCP socket and a UDP socket on one address, both non-blocking. The caller closes them.
struct BoundPair {
  int listener = -1, datagram = -1;
  uint16_t port = 0;
};
// Port 0 is any that is free for both protocols.
Result<BoundPair> bind_tcp_and_udp(const Address& at);
// Binds only the listening TCP socket.
Result<BoundPair> bind_tcp(const Address& at);

// Each takes over the non-blocking descriptor. `loop` outlives the result.
std::unique_ptr<Listener> adopt_listener(Loop& loop, int fd);
std::unique_ptr<DatagramSocket> adopt_datagram(Loop& loop, int fd);

// The next connection of a listening socket, non-blocking. The caller closes it. kUnavailable: none is waiting.
Result<int> accept_descriptor(int listener);

// The IPv4 address that the peer dialled before netfilter redirected it. Requires a stream of make_posix_network().
Result<Address> original_destination(const Stream& stream);

// Turns TCP's keepalive probes off, for a protocol that has pings of its own. It ignores a stream that is no socket.
void stop_keepalive(Stream& stream);

// Makes the stream fail when its peer has acknowledged nothing for that long, also while both are idle. It ignores a
// stream that is no socket.
void limit_silence(Stream& stream, Duration limit);

// Lets the kernel queue little that it cannot send yet, so that one of several conversations on a slow link does not wait
// behind all that another has written. It ignores a stream that is no socket.
void limit_unsent_bytes(Stream& stream);

// The written bytes that the peer's TCP has not acknowledged yet. 0 for a stream that is no socket.
Result<size_t> unacknowledged_bytes(const Stream& stream);

}  // namespace steppe::io
