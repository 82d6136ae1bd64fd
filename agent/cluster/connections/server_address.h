#pragma once

#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/log.h"
#include "init/base/rng.h"
#include "init/io/host_address.h"
#include "init/io/loop.h"
#include "init/io/stream.h"
#include "init/io/task.h"

namespace steppe::connections {

// Where a server is reached, as retry_join and servers have it. `host` and text() hold no credential.
struct ServerAddress {
  struct Source;

  std::string host;  // a name, an IP address, or a provider's text
  uint16_t port = 0;
  std::shared_ptr<Source> source = {};  // a provider's keys and last answer, which copies share; of one loop

  // A host, with `port` unless it has its own. No provider: peers and callers of the API cannot have a cloud asked.
  static Result<ServerAddress> parse(std::string_view text, uint16_t port);
  // The same, or a provider: for the agent's own configuration.
  static Result<ServerAddress> configured(std::string_view text, uint16_t port);
  std::string text() const;
  friend auto operator<=>(const ServerAddress&, const ServerAddress&) = default;
};

// The addresses that the name has now (A, AAAA; SRV for "_service._tcp.domain"), or that the provider gives: at least
// one. May be called often, as a provider's answer is kept. `logger` hears of each new fault of a provider once.
io::Task<Result<std::vector<io::Address>>> look_up(io::Loop& loop, ServerAddress address, std::stop_token stop = {},
                                                   log::Logger logger = {});

// Up to 8 of them in random order, so that clients spread over the servers and each try has time enough.
std::vector<io::Address> some_at_random(std::vector<io::Address> addresses, Rng& rng);

}  // namespace steppe::connections
