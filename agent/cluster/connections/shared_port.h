#pragma once

#include <functional>
#include <memory>
#include <string>

#include "init/io/stream.h"

// Lets the API's port carry the connections of clients too. An agent's ClientHello offers the ALPN protocol "steppe/1"
// alone, which no HTTP client does, so the first TLS record decides who serves a connection (decision 0291).
namespace steppe::connections {

// `first_bytes` were read from the stream already.
using TakeAgent = std::function<void(std::unique_ptr<io::Stream> stream, std::string first_bytes)>;

// Accepts what `below` does. The first read of an agent's connection gives it to `take`, and fails with kCancelled.
std::unique_ptr<io::Listener> divert_agents(std::unique_ptr<io::Listener> below, TakeAgent take);

// Returns a stream that reads `first_bytes` before those of `below`.
std::unique_ptr<io::Stream> with_first_bytes(std::unique_ptr<io::Stream> below, std::string first_bytes);

}  // namespace steppe::connections
