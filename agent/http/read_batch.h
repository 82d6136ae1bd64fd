#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/http/server.h"

// Many reads in one round trip. The request's body has a path with its query in each line. The answer's body has an
// HTTP response to each, in their order, as to a GET with the request's token. Beyond kMaxBatchAnswer the remaining
// responses are left out.
namespace steppe::http {

inline constexpr std::string_view kBatchPath = "/v1/reads";
inline constexpr size_t kMaxBatchReads = 1000;
inline constexpr Bytes kMaxBatchAnswer = Bytes::mib(16);

// A stream, a blocking query or a route that writes gets 400.
io::Task<Response> answer_batch(io::Loop& loop, Handler api, const Request& request, std::stop_token stop);

Result<std::vector<Response>> parse_batch_answer(std::string_view body);

}  // namespace steppe::http
