#include "init/machine/console/agent_socket.h"

#include <array>
#include <format>

namespace steppe::console {
namespace {

constexpr size_t kLongestMessage = 64 << 10;
constexpr char kSuccessMark = '+', kErrorMark = '-';

}  // namespace

io::Task<Result<std::string>> read_message(io::Stream& stream, io::Deadline deadline) {
  std::string text;
  std::array<std::byte, 1024> buffer{};
  while (text.size() <= kLongestMessage) {
    STEPPE_CO_TRY(const size_t count, co_await stream.read(buffer, deadline));
    if (count == 0) co_return text;
    text.append(as_text({buffer.data(), count}));
  }
  co_return Error(Code::kExhausted, "the message is too long");
}

std::string encode_answer(const Result<std::string>& answer) {
  return answer.ok() ? kSuccessMark + *answer : kErrorMark + answer.error().message();
}

io::Task<Result<std::string>> ask_agent(io::Network& network, std::string directory, std::string request,
                                        io::Deadline deadline) {
  const io::Address socket{.unix_path = std::format("{}/{}", directory, kSocketName)};
  const auto stream = co_await network.connect(socket, deadline);
  if (!stream.ok()) co_return Error(Code::kNotFound, "the agent is not running");

  STEPPE_CO_TRY_VOID(co_await (*stream)->write(as_bytes(request), deadline));
  STEPPE_CO_TRY_VOID((*stream)->shutdown_write());

  const Result<std::string> answer = co_await read_message(**stream, deadline);
  if (!answer.ok() || answer->empty()) co_return Error(Code::kUnavailable, "the agent does not answer");
  if (!answer->starts_with(kSuccessMark)) co_return Error(Code::kDenied, answer->substr(1));
  co_return answer->substr(1);
}

}  // namespace steppe::console
