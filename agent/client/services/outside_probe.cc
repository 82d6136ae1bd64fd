#include "agent/client/services/outside_probe.h"

namespace steppe::client {

io::Task<consul::CheckResult> probe_outside(ServiceRegistry& registry, const consul::CheckDefinition& definition,
                                            io::Deadline deadline) {
  const schema::ConsulCheckDefinition& given = definition.given;
  CheckSpec spec{.host = definition.host, .port = definition.port, .follows_redirects = !given.disable_redirects()};
  schema::ServiceCheck& check = spec.check;
  check.set_type(definition.type);
  check.set_tls_server_name(given.tls_server_name());
  check.set_tls_skip_verify(given.tls_skip_verify());

  if (definition.type == "grpc") {
    check.set_grpc_service(definition.path);
    check.set_grpc_use_tls(definition.tls);
  } else if (definition.type == "http") {
    check.set_protocol(definition.tls ? "https" : "http");
    check.set_path(definition.path);
    check.set_method(given.method());
    check.set_body(given.body());
    *check.mutable_header() = given.header();
  }

  ProbeResult result = co_await registry.probe(spec, std::move(deadline));
  co_return consul::CheckResult{std::string(check_status_name(result.status)), std::move(result.output)};
}

}  // namespace steppe::client
