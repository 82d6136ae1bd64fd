#include "agent/lib/grpc/call.h"

#include <nghttp2/nghttp2.h>

#include <array>
#include <format>

#include "agent/lib/url/percent_encoding.h"
#include "init/base/text.h"

namespace steppe::grpc {
namespace {

constexpr size_t kMessagePrefix = 5;  // a flag for compression, and the length
constexpr size_t kMostReplyBytes = 2 << 20, kLongestStatusMessage = 1000;

struct UnaryCall {
  std::string request, reply, status, message;
  bool closed = false;

  static UnaryCall& of(void* user_data) { return *static_cast<UnaryCall*>(user_data); }

  static ssize_t give(nghttp2_session*, int32_t, uint8_t* into, size_t most, uint32_t* flags, nghttp2_data_source*,
                      void* call) {
    std::string& rest = of(call).request;
    const size_t count = rest.copy(reinterpret_cast<char*>(into), most);
    rest.erase(0, count);
    if (rest.empty()) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(count);
  }
  static int on_header(nghttp2_session*, const nghttp2_frame*, const uint8_t* name, size_t name_size,
                       const uint8_t* value, size_t value_size, uint8_t, void* call) {
    const std::string_view key(reinterpret_cast<const char*>(name), name_size);
    if (key == "grpc-status") of(call).status.assign(value, value + value_size);
    if (key == "grpc-message") of(call).message.assign(value, value + std::min(value_size, kLongestStatusMessage));
    return 0;
  }
  static int on_data(nghttp2_session*, uint8_t, int32_t, const uint8_t* data, size_t size, void* call) {
    of(call).reply.append(data, data + size);
    return 0;
  }
  static int on_close(nghttp2_session*, int32_t, uint32_t, void* call) {
    of(call).closed = true;
    return 0;
  }
};

using Session = std::unique_ptr<nghttp2_session, decltype(&nghttp2_session_del)>;

Result<Session> submit_call(const Target& target, UnaryCall& call) {
  nghttp2_session_callbacks* callbacks = nullptr;
  nghttp2_session* opened = nullptr;
  if (nghttp2_session_callbacks_new(&callbacks) != 0) return {Code::kExhausted, "out of memory"};
  nghttp2_session_callbacks_set_on_header_callback(callbacks, UnaryCall::on_header);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, UnaryCall::on_data);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, UnaryCall::on_close);
  const int made = nghttp2_session_client_new(&opened, callbacks, &call);
  nghttp2_session_callbacks_del(callbacks);
  if (made != 0) return {Code::kExhausted, "out of memory"};
  Session session(opened, nghttp2_session_del);
  std::vector<std::pair<std::string, std::string>> texts = {
      {":method", "POST"},    {":scheme", target.scheme},
      {":path", target.path}, {":authority", target.authority},
      {"te", "trailers"},     {"content-type", "application/grpc"}};
  std::vector<nghttp2_nv> headers;
  headers.reserve(texts.size());
  for (auto& [name, value] : texts) {
    headers.push_back({reinterpret_cast<uint8_t*>(name.data()), reinterpret_cast<uint8_t*>(value.data()), name.size(),
                       value.size(), 0});
  }
  const nghttp2_data_provider body{.read_callback = UnaryCall::give};
  if (nghttp2_submit_settings(opened, 0, nullptr, 0) != 0 ||
      nghttp2_submit_request(opened, nullptr, headers.data(), headers.size(), &body, nullptr) < 0)
    return {Code::kInvalid, "the gRPC request cannot be made"};
  return session;
}

std::string length_prefix(size_t size) {
  std::string prefix(1, '\0');
  for (const int shift : {24, 16, 8, 0}) prefix += static_cast<char>(size >> shift);
  return prefix;
}

// grpc/doc/statuscodes.md. The message is percent-encoded.
Error error_of_status(const UnaryCall& call) {
  using enum Code;
  static constexpr std::array<std::pair<std::string_view, Code>, 17> kStatuses{{{"OK", kIo},
                                                                                {"Canceled", kIo},
                                                                                {"Unknown", kIo},
                                                                                {"InvalidArgument", kInvalid},
                                                                                {"DeadlineExceeded", kTimeout},
                                                                                {"NotFound", kNotFound},
                                                                                {"AlreadyExists", kInvalid},
                                                                                {"PermissionDenied", kDenied},
                                                                                {"ResourceExhausted", kExhausted},
                                                                                {"FailedPrecondition", kIo},
                                                                                {"Aborted", kUnavailable},
                                                                                {"OutOfRange", kInvalid},
                                                                                {"Unimplemented", kUnsupported},
                                                                                {"Internal", kIo},
                                                                                {"Unavailable", kUnavailable},
                                                                                {"DataLoss", kIo},
                                                                                {"Unauthenticated", kDenied}}};
  const Result<uint64_t> number = parse_uint(call.status);
  if (!number.ok() || *number >= kStatuses.size()) return {kIo, "the answer has no gRPC status"};
  const std::string text = percent_decode_leniently(call.message);
  return {kStatuses[*number].second, std::format("{}: {}", kStatuses[*number].first, to_utf8(text))};
}

}  // namespace

io::Task<Result<std::string>> call_unary(io::Stream& stream, Target target, std::string request,
                                         io::Deadline deadline) {
  UnaryCall call{.request = length_prefix(request.size()) + request};
  STEPPE_CO_TRY(const Session session, submit_call(target, call));
  std::vector<uint8_t> buffer(16 << 10);
  for (size_t total = 0; !call.closed;) {
    std::string out;
    const uint8_t* bytes = nullptr;
    for (ssize_t n = 0; (n = nghttp2_session_mem_send(session.get(), &bytes)) > 0;) out.append(bytes, bytes + n);
    if (!out.empty()) STEPPE_CO_TRY_VOID(co_await stream.write(as_bytes(out), deadline));
    if (call.closed) break;
    STEPPE_CO_TRY(const size_t count, co_await stream.read(std::as_writable_bytes(std::span(buffer)), deadline));
    if (count == 0) co_return Error(Code::kIo, "the connection was closed before the answer");
    total += count;
    if (total > kMostReplyBytes) co_return Error(Code::kExhausted, "the answer is larger than 2 MiB");
    if (nghttp2_session_mem_recv(session.get(), buffer.data(), count) < 0 ||
        nghttp2_session_want_read(session.get()) == 0) {
      if (!call.closed) co_return Error(Code::kIo, "the answer is not gRPC");
    }
  }
  if (call.status != "0") co_return error_of_status(call);
  if (call.reply.size() < kMessagePrefix || !call.reply.starts_with(length_prefix(call.reply.size() - kMessagePrefix)))
    co_return Error(Code::kIo, "the answer is not one uncompressed message");
  co_return call.reply.substr(kMessagePrefix);
}

}  // namespace steppe::grpc
