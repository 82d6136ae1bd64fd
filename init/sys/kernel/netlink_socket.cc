#include "init/sys/kernel/netlink_socket.h"

#include <sys/socket.h>

#include <cerrno>
#include <format>

#include "init/sys/kernel/netlink.h"

namespace steppe::kernel::netlink {
namespace {

Error refusal(const nlmsghdr& head, std::span<const std::byte> body, std::string_view what) {
  int32_t code = 0;
  std::memcpy(&code, body.data(), sizeof code);
  Error out = Error::from_errno(-code, what);
  // struct nlmsgerr: the code, then the head of what was asked (all of it unless capped), then attributes.
  if (!(head.nlmsg_flags & NLM_F_ACK_TLVS) || body.size() < sizeof(nlmsgerr)) return out;
  nlmsgerr error;
  std::memcpy(&error, body.data(), sizeof error);
  size_t skip = sizeof(nlmsgerr);
  if (!(head.nlmsg_flags & NLM_F_CAPPED) && error.msg.nlmsg_len > sizeof(nlmsghdr))
    skip += NLMSG_ALIGN(error.msg.nlmsg_len) - sizeof(nlmsghdr);
  if (skip >= body.size()) return out;
  const std::string words = Attributes(body.subspan(skip)).text(NLMSGERR_ATTR_MSG);
  return words.empty() ? std::move(out) : Error::from_errno(-code, std::format("{} ({})", what, words));
}

}  // namespace

Result<Socket> Socket::open(int protocol) {
  Fd fd(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, protocol));
  if (!fd) return Error::from_errno(errno, "open a netlink socket");
  for (const int option : {NETLINK_EXT_ACK, NETLINK_GET_STRICT_CHK, NETLINK_CAP_ACK}) {
    const int on = 1;
    (void)::setsockopt(fd.get(), SOL_NETLINK, option, &on, sizeof on);  // older kernels do without
  }
  return Socket(std::move(fd));
}

void Socket::seal(Message& message, uint16_t flags) const {
  auto* head = reinterpret_cast<nlmsghdr*>(message.data());
  head->nlmsg_len = static_cast<uint32_t>(message.size());
  head->nlmsg_flags |= flags;
  head->nlmsg_seq = sequence_;
}

Result<> Socket::exchange(const Message& bytes, std::string_view what, const std::function<void(ByteView)>& each,
                          size_t most) {
  alignas(nlmsghdr) std::byte buffer[32768];
  // A batch that failed may have left more errors than the first.
  while (::recv(fd_.get(), buffer, sizeof buffer, MSG_DONTWAIT) >= 0 || errno == ENOBUFS) continue;
  if (const int size = static_cast<int>(bytes.size()); size > 100'000) {
    (void)::setsockopt(fd_.get(), SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof size);
  }
  if (::send(fd_.get(), bytes.data(), bytes.size(), 0) < 0) return Error::from_errno(errno, what);
  for (size_t answers = 0;;) {
    const ssize_t n = ::recv(fd_.get(), buffer, sizeof buffer, 0);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return Error::from_errno(errno, what);
    for (ByteView rest(buffer, static_cast<size_t>(n)); rest.size() >= sizeof(nlmsghdr);) {
      nlmsghdr got;
      std::memcpy(&got, rest.data(), sizeof got);
      if (got.nlmsg_len < sizeof got || got.nlmsg_len > rest.size())
        return Error(Code::kCorrupt, std::format("{}: an answer was cut", what));
      const ByteView body = rest.subspan(sizeof got, got.nlmsg_len - sizeof got);
      rest = rest.subspan(std::min<size_t>(NLMSG_ALIGN(got.nlmsg_len), rest.size()));
      if (got.nlmsg_seq != sequence_) continue;  // of something that was given up
      if (got.nlmsg_type == NLMSG_DONE) return {};
      if (got.nlmsg_type == NLMSG_ERROR && body.size() >= sizeof(int32_t)) {
        return load_le<int32_t>(body.data()) == 0 ? Result<>() : refusal(got, body, what);
      }
      if (++answers > most) return Error(Code::kExhausted, std::format("{}: more than {} answers", what, most));
      each(body);
    }
  }
}

Result<> Socket::ask(Message message, std::string_view what) {
  std::vector<Message> one;
  one.push_back(std::move(message));
  return ask(std::move(one), 0, what);
}

Result<> Socket::ask(std::vector<Message> messages, size_t last, std::string_view what) {
  ++sequence_;
  Message all;
  for (size_t i = 0; i < messages.size(); ++i) {
    seal(messages[i], i == last ? NLM_F_ACK : 0);
    all.insert(all.end(), messages[i].begin(), messages[i].end());
  }
  return exchange(all, what, [](ByteView) {}, SIZE_MAX);
}

Result<> Socket::dump(Message message, std::string_view what, const std::function<void(ByteView)>& each, size_t most) {
  ++sequence_;
  seal(message, 0);
  return exchange(message, what, each, most);
}

}  // namespace steppe::kernel::netlink
