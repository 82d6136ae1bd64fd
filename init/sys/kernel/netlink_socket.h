#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "init/base/bytes.h"
#include "init/base/result.h"
#include "init/sys/kernel/fd.h"

namespace steppe::kernel::netlink {

using Message = std::vector<std::byte>;

// Requests to the kernel, for the network namespace in which it was opened. Errors carry the kernel's own words where it
// has any. Calls block. One thread at a time.
class Socket {
 public:
  static Result<Socket> open(int protocol);

  Result<> ask(Message message, std::string_view what);
  // Sends all in one piece, and waits for the first error or the acknowledgement of number `last`.
  Result<> ask(std::vector<Message> messages, size_t last, std::string_view what);
  // Calls `each` with the body of every answer to an NLM_F_DUMP request. kExhausted past `most` of them.
  Result<> dump(Message message, std::string_view what, const std::function<void(ByteView)>& each,
                size_t most = 65'536);

 private:
  explicit Socket(Fd fd) : fd_(std::move(fd)) {}
  void seal(Message& message, uint16_t flags) const;
  Result<> exchange(const Message& bytes, std::string_view what, const std::function<void(ByteView)>& each,
                    size_t most);

  Fd fd_;
  uint32_t sequence_ = 0;
};

}  // namespace steppe::kernel::netlink
