#include "agent/http/command_link/agent_link.h"

#include <algorithm>
#include <vector>

#include "init/archive/byte_source.h"
#include "init/base/text.h"
#include "init/io/posix_sockets.h"

namespace steppe::cli {
namespace {

// The kernel sends a lost packet three more times in that time.
constexpr Duration kMaxSilence = std::chrono::seconds(8);
constexpr size_t kMaxSeen = 64;

io::Task<Result<std::unique_ptr<io::Stream>>> hand_over(std::shared_ptr<std::unique_ptr<io::Stream>> kept,
                                                        io::Deadline /*deadline*/) {
  co_return std::move(*kept);
}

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

io::Task<void> AgentLink::lend_connection(http::Target& target) {
  auto kept = std::make_shared<std::unique_ptr<io::Stream>>(co_await connections.take());
  if (*kept == nullptr) co_return;

  target.connect = std::bind_front(hand_over, std::move(kept));
  target.secure = {};
}

Result<> decode_body(http::Response& response, Bytes most) {
  const std::string* coding = http::find_header(response.headers, "Content-Encoding");
  if (coding == nullptr || *coding != "gzip") return {};

  archive::MemorySource packed(response.body);
  const std::unique_ptr<archive::ByteSource> source = archive::decompress(packed, archive::Compression::kGzip);
  std::vector<std::byte> piece(Bytes::kib(64).count);
  std::string body;
  while (true) {
    STEPPE_TRY(const size_t count, source->read(piece));
    if (count == 0) break;
    if (body.size() + count > most.count) return {Code::kExhausted, "the answer is too large"};
    body += as_text(ByteView(piece).first(count));
  }

  response.body = std::move(body);
  std::erase_if(response.headers,
                [](const auto& header) { return equals_ignoring_case(header.first, "Content-Encoding"); });
  return {};
}

std::string line_of(const http::Request& read) { return read.path + "?" + read.query.text(); }

}  // namespace steppe::cli
