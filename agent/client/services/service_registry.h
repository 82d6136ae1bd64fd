#pragma once

#include <string>
#include <vector>

#include "agent/client/services/probes.h"
#include "agent/client/services/service_specs.h"

namespace steppe::client {

// An allocation's checks, for `alloc checks`.
class AllocChecks {
 public:
  virtual ~AllocChecks() = default;
  virtual const schema::Allocation& alloc() const = 0;
  virtual bool finished() const = 0;
  virtual void show_checks(schema::AllocChecksReply& reply) const = 0;
};

// Where a node's allocations offer their services. Loop thread only.
class ServiceRegistry {
 public:
  virtual ~ServiceRegistry() = default;

  virtual void enroll(const std::string& alloc_id, const AllocChecks* checks) = 0;  // null: the allocation is gone
  // Ports of the host that its tasks bind: the catalogue's own listeners give way.
  virtual void reserve(const std::string& alloc_id, std::vector<uint16_t> ports) = 0;
  // Replaces all of its services.
  // kExhausted: they are too large, and none is listed.
  virtual Result<> publish(const std::string& alloc_id, std::vector<ServiceSpec> services) = 0;

  // One run of an http, tcp or grpc check. `spec` outlives the call.
  virtual io::Task<ProbeResult> probe(const CheckSpec& spec, io::Deadline deadline) = 0;
  virtual void script_has_run(const std::string& check_id, std::string_view status, const std::string& output) = 0;
  virtual std::string node_address() const = 0;
};

}  // namespace steppe::client
