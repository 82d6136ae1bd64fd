// One call of the gRPC health checking protocol (grpc/doc/health-checking.md and PROTOCOL-HTTP2.md), on nghttp2.
#include <nghttp2/nghttp2.h>

#include <format>

#include "agent/client/services/probes.h"

namespace steppe::client {
namespace {

constexpr size_t kGrpcPrefix = 5, kMostGrpcBytes = 64 << 10;

struct GrpcCall {
  std::string request, reply, status, message;
  bool closed = false;
};

// HealthCheckRequest has the service's name as field 1, and HealthCheckResponse the status.
std::string health_request(std::string_view service) {
  std::string message = "\x0a";
  size_t length = service.size();
  for (; length >= 0x80; length >>= 7) message += static_cast<char>(length | 0x80);
  message += static_cast<char>(length);
  message += service;
  std::string out(1, '\0');
  for (const int shift : {24, 16, 8, 0}) out += static_cast<char>(message.size() >> shift);
  return out + message;
}

ssize_t give_request(nghttp2_session*, int32_t, uint8_t* into, size_t most, uint32_t* flags, nghttp2_data_source*,
                     void* call) {
  std::string& rest = static_cast<GrpcCall*>(call)->request;
  const size_t count = rest.copy(reinterpret_cast<char*>(into), most);
  rest.erase(0, count);
  if (rest.empty()) *flags |= NGHTTP2_DATA_FLAG_EOF;
  return static_cast<ssize_t>(count);
}

int take_header(nghttp2_session*, const nghttp2_frame*, const uint8_t* name, size_t name_size, const uint8_t* value,
                size_t value_size, uint8_t, void* call) {
  const std::string_view key(reinterpret_cast<const char*>(name), name_size);
  if (key == "grpc-status") static_cast<GrpcCall*>(call)->status.assign(value, value + value_size);
  if (key == "grpc-message") static_cast<GrpcCall*>(call)->message.assign(value, value + value_size);
  return 0;
}

int take_data(nghttp2_session*, uint8_t, int32_t, const uint8_t* data, size_t size, void* call) {
  static_cast<GrpcCall*>(call)->reply.append(data, data + size);
  return 0;
}

int note_close(nghttp2_session*, int32_t, uint32_t, void* call) {
  static_cast<GrpcCall*>(call)->closed = true;
  return 0;
}

using Http2 = std::unique_ptr<nghttp2_session, decltype(&nghttp2_session_del)>;

Result<Http2> begin_call(const CheckSpec& spec, GrpcCall& call) {
  nghttp2_session_callbacks* callbacks = nullptr;
  nghttp2_session* opened = nullptr;
  if (nghttp2_session_callbacks_new(&callbacks) != 0) return {Code::kExhausted, "out of memory"};
  nghttp2_session_callbacks_set_on_header_callback(callbacks, take_header);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, take_data);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, note_close);
  const int made = nghttp2_session_client_new(&opened, callbacks, &call);
  nghttp2_session_callbacks_del(callbacks);
  if (made != 0) return {Code::kExhausted, "out of memory"};
  Http2 session(opened, nghttp2_session_del);
  std::vector<std::pair<std::string, std::string>> texts = {
      {":method", "POST"},
      {":scheme", spec.check.grpc_use_tls() ? "https" : "http"},
      {":path", "/grpc.health.v1.Health/Check"},
      {":authority", io::Address{.ip = spec.host, .port = spec.port}.text()},
      {"content-type", "application/grpc"},
      {"te", "trailers"}};
  std::vector<nghttp2_nv> headers;
  headers.reserve(texts.size());
  for (auto& [name, value] : texts) {
    headers.push_back({reinterpret_cast<uint8_t*>(name.data()), reinterpret_cast<uint8_t*>(value.data()), name.size(),
                       value.size(), 0});
  }
  const nghttp2_data_provider body{.read_callback = give_request};
  if (nghttp2_submit_settings(opened, 0, nullptr, 0) != 0 ||
      nghttp2_submit_request(opened, nullptr, headers.data(), headers.size(), &body, nullptr) < 0) {
    return {Code::kInvalid, "the gRPC request cannot be made"};
  }
  return session;
}

}  // namespace

io::Task<Result<int>> ask_grpc_health(io::Stream& stream, const CheckSpec& spec, io::Deadline deadline) {
  GrpcCall call{.request = health_request(spec.check.grpc_service())};
  STEPPE_CO_TRY(const Http2 session, begin_call(spec, call));
  std::vector<uint8_t> buffer(4096);
  for (size_t total = 0; !call.closed;) {
    std::string out;
    const uint8_t* bytes = nullptr;
    for (ssize_t n = 0; (n = nghttp2_session_mem_send(session.get(), &bytes)) > 0;) out.append(bytes, bytes + n);
    if (!out.empty()) STEPPE_CO_TRY_VOID(co_await stream.write(as_bytes(out), deadline));
    STEPPE_CO_TRY(const size_t count, co_await stream.read(std::as_writable_bytes(std::span(buffer)), deadline));
    total += count;
    if (count == 0 || total > kMostGrpcBytes || nghttp2_session_mem_recv(session.get(), buffer.data(), count) < 0) {
      co_return Error(Code::kIo, "the target does not answer as a gRPC server");
    }
  }
  if (call.status != "0") co_return Error(Code::kIo, std::format("gRPC status \"{}\": {}", call.status, call.message));
  co_return call.reply.size() >= kGrpcPrefix + 2 && call.reply[kGrpcPrefix] == 0x08 ? int{call.reply[kGrpcPrefix + 1]}
                                                                                    : 0;
}

}  // namespace steppe::client
