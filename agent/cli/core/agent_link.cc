#include "agent/cli/core/agent_link.h"

#include <algorithm>

#include "init/base/text.h"
#include "init/io/posix_sockets.h"

namespace steppe::cli {
namespace {

// The kernel sends a lost packet three more times in that time.
constexpr Duration kMaxSilence = std::chrono::seconds(8);
constexpr size_t kMaxSeen = 64;

}  // namespace

io::Task<Result<std::unique_ptr<io::Stream>>> ImpatientNetwork::connect(io::Address to, io::Deadline deadline) {
  deadline.at = std::min(deadline.at, clock_.now() + kMaxSilence);
  STEPPE_CO_TRY(std::unique_ptr<io::Stream> stream, co_await network_.connect(std::move(to), std::move(deadline)));
  io::limit_silence(*stream, kMaxSilence);
  co_return stream;
}

void AgentLink::note(const http::Request& read, const http::Response& response) {
  if (read.query.has("index")) return;
  if (seen.size() >= kMaxSeen) seen.clear();

  const std::string* index = http::find_header(response.headers, "X-Nomad-Index");
  seen[read.path] = {read, index == nullptr ? 0 : parse_uint(*index).value_or(0)};
  last_read = read.path;
}

std::string line_of(const http::Request& read) { return read.path + "?" + read.query.text(); }

}  // namespace steppe::cli
