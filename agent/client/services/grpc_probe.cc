// One call of the gRPC health checking protocol (grpc/doc/health-checking.md).
#include "agent/client/services/probes.h"
#include "agent/lib/grpc/call.h"

namespace steppe::client {
namespace {

// HealthCheckRequest has the service's name as field 1, and HealthCheckResponse the status.
std::string health_request(std::string_view service) {
  std::string message = "\x0a";
  size_t length = service.size();
  for (; length >= 0x80; length >>= 7) message += static_cast<char>(length | 0x80);
  message += static_cast<char>(length);
  return message.append(service);
}

}  // namespace

io::Task<Result<int>> ask_grpc_health(io::Stream& stream, const CheckSpec& spec, io::Deadline deadline) {
  const grpc::Target target{"/grpc.health.v1.Health/Check", io::Address{.ip = spec.host, .port = spec.port}.text(),
                            spec.check.grpc_use_tls() ? "https" : "http"};
  STEPPE_CO_TRY(
      const std::string reply,
      co_await grpc::call_unary(stream, target, health_request(spec.check.grpc_service()), std::move(deadline)));
  co_return reply.size() >= 2 && reply[0] == 0x08 ? int{reply[1]} : 0;
}

}  // namespace steppe::client
