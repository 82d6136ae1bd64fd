#pragma once

#include <optional>
#include <string>

#include "agent/client/docker_socket/filters.h"
#include "agent/lib/http_message/message.h"

namespace steppe::client::docker {

enum class Route : uint8_t { kPing, kVersion, kInfo, kEvents, kNetworks, kList, kInspect, kLogs, kStats };

// A request of the Docker Engine API 1.45, with the parameters that its route takes.
struct Request {
  Route route = Route::kPing;
  std::string container;
  Filters filters;

  bool all = false;
  std::optional<uint64_t> limit;

  std::optional<WallTime> since, until;
  std::optional<uint64_t> tail;
  bool standard_output = false, standard_error = false, timestamps = false, follow = false;

  bool stream = true, one_shot = false;
};

// kUnsupported names a route that is not served, and kInvalid a parameter. Any API version is accepted. Pure.
Result<Request> parse_request(const http::Request& from);

}  // namespace steppe::client::docker
