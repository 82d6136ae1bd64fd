// An address that parses has an origin that parses to itself, and no name or line can end a syslog message early.
#include "agent/logs/forward/encoding.h"
#include "agent/logs/forward/loki_refusal.h"
#include "init/base/assert.h"
#include "init/base/text.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe;
  const std::string input(data, data + size);

  if (const auto address = logs::Address::parse(input); address.ok()) {
    const auto again = logs::Address::parse(address->origin());
    STEPPE_ASSERT(again.ok() && again->host == address->host && again->port == address->port);
  }

  const logs::LineGroup group{input, {{"job", input}}, {{.text = input}}};
  const std::string message = logs::syslog_messages({}, input, {group}).at(0);
  STEPPE_ASSERT(is_utf8(message) && !message.contains('\n') && !message.contains('\0'));
  STEPPE_ASSERT(message.size() <= logs::kLongestSyslogMessage &&
                logs::read_loki_refusal(400, input, {group}).lines == 1);
  return 0;
}
