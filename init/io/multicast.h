#pragma once

#include <netinet/in.h>

#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "init/base/bytes.h"
#include "init/base/clock.h"
#include "init/base/result.h"

namespace steppe::io {

// UDP with all that listen to a group on the networks of this machine, over each card that can. Never blocks.
class MulticastSocket {
 public:
  struct Packet {
    size_t size = 0;
    int socket = -1;  // on which it came
    uint16_t port = 0;      // of who sent it
    sockaddr_storage from{};
    socklen_t from_size = 0;
  };

  MulticastSocket(MulticastSocket&& other) noexcept
      : fd_(std::exchange(other.fd_, -1)),
        sockets_(std::exchange(other.sockets_, {})),
        group_(other.group_),
        group_size_(other.group_size_),
        listens_(other.listens_) {}
  MulticastSocket& operator=(MulticastSocket&&) = delete;
  ~MulticastSocket();

  // `group`: "224.0.0.251", "ff02::fb". With a port of its own, to ask.
  static Result<MulticastSocket> ask(std::string_view group, uint16_t port);
  // At the group's own port, beside others on this machine that listen there. It is bound to the group's address, so
  // packets to this machine alone are left to them.
  static Result<MulticastSocket> listen(std::string_view group, uint16_t port);

  // Listens on the cards that there are by now.
  void follow_cards();
  void say(std::string_view packet) const;
  // nullopt: there is none now.
  std::optional<Packet> take(ByteSpan into) const;
  void answer(std::string_view packet, const Packet& to) const;
  // (blocks) Until one of them has something to take, or `most` has passed.
  static void wait(const std::vector<MulticastSocket>& sockets, Duration most);
  int fd() const { return fd_; }

 private:
  MulticastSocket() = default;
  static Result<MulticastSocket> open(std::string_view group, uint16_t port);
  Result<> add_socket(unsigned card);
  bool has_socket_per_card() const { return listens_ && group_.ss_family == AF_INET6; }

  int fd_ = -1;  // an epoll set of `sockets_`
  // By card, since IPv6 binds a link's group on one card only. Otherwise there is one, under 0.
  std::map<unsigned, int> sockets_;
  sockaddr_storage group_{};
  socklen_t group_size_ = 0;
  bool listens_ = false;
};

}  // namespace steppe::io
