#pragma once

#include <memory>
#include <string>

#include "agent/rpc/session.h"

namespace steppe::rpc {

// A channel as a byte stream, so that a session with turned roles runs inside another one. `received` is what was taken from
// the channel already.
std::unique_ptr<io::Stream> make_tunnel(std::unique_ptr<Channel> channel, io::Address peer, std::string received = {});

}  // namespace steppe::rpc
