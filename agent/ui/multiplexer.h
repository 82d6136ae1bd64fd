#pragma once

#include "agent/http/server.h"

namespace steppe::ui {

inline constexpr std::string_view kMultiplexPath = "/v1/multiplex";

// Carries many blocking queries and streams of the API over one WebSocket, because a browser opens only six
// connections to a host. Each is an ordinary GET request to `api`, with a token of its own. One without a token gets
// the X-Nomad-Token header of the request that opened the socket, which a proxy may have added.
//
//   to the agent    {"ID": 1, "Path": "/v1/jobs?index=7", "Token": "…"}   starts a request
//                   {"ID": 1, "Path": "…", "Head": true}                  the same, but a success comes without its body
//                   {"ID": 1}                                             cancels it
//                   {}                                                    is answered with {}; keeps the socket open
//   from the agent  {"ID": 1, "Status": 200, "Index": "8", "Body": "…", "End": true}
//
// A stream comes as several messages, of which the first has the status and the last has "End". Bodies are text: bytes
// that are not UTF-8 are replaced. A request beyond the limit gets 429. A malformed message, an id that is in use, or two
// minutes without a message end the socket.
io::Task<void> multiplex(io::Loop& loop, http::Handler api, const http::Request& request, http::ResponseWriter& writer);

}  // namespace steppe::ui
