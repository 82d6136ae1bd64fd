#pragma once

#include <string>

#include "agent/client/ingress/instance_ways.h"

namespace steppe::schema {
class IngressAttempt;
class IngressTarget;
}  // namespace steppe::schema

namespace steppe::client {

// Sends `OPTIONS *`, which concerns no resource and changes nothing (RFC 9110, 9.3.7). Returns "" if the answer is HTTP,
// with any status, and otherwise what has happened. An error is one of reading.
io::Task<Result<std::string>> ask_in_http(io::Stream& socket, std::string host, io::Deadline deadline);

// Tries the direct way, and then the relay if the target says so. All references outlive the task.
io::Task<void> try_instance(const InstanceWays& ways, std::string ingress_alloc_id, const schema::IngressTarget& target,
                            std::stop_token stop, schema::IngressAttempt& attempt);

}  // namespace steppe::client
