#include "agent/services/catalog/consul/request_bodies.h"

#include <algorithm>
#include <format>

#include "agent/schema/codec.h"
#include "agent/services/catalog/node_checks.h"
#include "init/base/text.h"
#include "init/json/reader.h"

namespace steppe::consul {
namespace {

constexpr size_t kLargestDefinition = 64 << 10;
constexpr Duration kUsualLockDelay = std::chrono::seconds(15);

Result<> decode_body(std::string_view json, google::protobuf::Message& into) {
  if (json.size() > kLargestDefinition)
    return {Code::kInvalid, std::format("Request decode failed: the body has more than {} bytes", kLargestDefinition)};
  return schema::read_json(json, &into).wrap("Request decode failed");
}

Result<schema::ServiceInstance> outside_instance(const schema::ConsulRegistration& given) {
  if (given.name().empty() || given.name().size() > 255)
    return {Code::kInvalid, "Missing service name, or one of more than 255 bytes"};
  if (given.port() < 0 || given.port() > 65535) return {Code::kInvalid, "Invalid service port"};
  if (!given.kind().empty()) return {Code::kUnsupported, "proxies and gateways cannot be registered"};

  schema::ServiceInstance out;
  out.set_id(given.id().empty() ? given.name() : given.id());
  out.set_name(given.name());
  out.set_provider("consul");
  out.set_address(given.address());
  out.set_port(given.port());
  *out.mutable_tags() = given.tags();
  *out.mutable_meta() = given.meta();
  for (const auto& [tag, at] : given.tagged_addresses()) {
    (*out.mutable_tagged_addresses())[tag] = at.address();
    (*out.mutable_tagged_ports())[tag] = at.port();
  }
  out.set_passing_weight(given.has_weights() ? given.weights().passing() : 1);
  out.set_warning_weight(given.has_weights() ? given.weights().warning() : 1);
  out.set_enable_tag_override(given.enable_tag_override());
  return out;
}

// Consul takes a small number for seconds, and a large one for nanoseconds.
Duration lock_delay_of(const schema::SessionDefinition& given) {
  if (!given.has_lock_delay()) return kUsualLockDelay;
  const int64_t number = given.lock_delay();
  return number > 0 && number < 1000 ? Duration(std::chrono::seconds(number)) : Duration(number);
}

}  // namespace

Result<Registration> parse_registration(std::string_view json) {
  schema::ConsulRegistration given;
  STEPPE_TRY_VOID(decode_body(json, given));
  Registration out;
  STEPPE_TRY(out.service, outside_instance(given));

  std::vector<schema::ConsulCheckDefinition> checks(given.checks().begin(), given.checks().end());
  if (given.check().ByteSizeLong() != 0) checks.push_back(given.check());
  for (const schema::ConsulCheckDefinition& check : checks) {
    STEPPE_TRY(CheckDefinition definition, CheckDefinition::parse(check));
    schema::ConsulCheckDefinition& filled = definition.given;
    const std::string number = checks.size() > 1 ? std::format(":{}", out.checks.size() + 1) : "";
    if (filled.check_id().empty()) filled.set_check_id(std::format("service:{}{}", out.service.id(), number));
    if (filled.name().empty()) filled.set_name(std::format("Service '{}' check", out.service.name()));
    filled.set_service_id(out.service.id());
    out.checks.push_back(std::move(definition));
  }
  return out;
}

Result<CheckDefinition> parse_check(std::string_view json) {
  schema::ConsulCheckDefinition given;
  STEPPE_TRY_VOID(decode_body(json, given));
  if (given.name().empty()) return {Code::kInvalid, "Missing check name"};

  if (given.id().empty()) given.set_id(given.name());
  return CheckDefinition::parse(std::move(given));
}

Result<schema::KvSession> parse_session(std::string_view json, const schema::ConsulNode& self) {
  schema::SessionDefinition given;
  if (!trim(json).empty() && trim(json) != "null") STEPPE_TRY_VOID(decode_body(json, given));

  schema::KvSession out;
  out.set_name(given.name());
  out.set_node(given.node().empty() ? self.node() : given.node());
  out.set_node_id(self.id());
  out.set_lock_delay_ns(lock_delay_of(given).count());
  out.set_behavior(given.behavior().empty() ? "release" : given.behavior());
  out.set_ttl(given.ttl());

  *out.mutable_service_checks() = given.service_checks();
  *out.mutable_node_checks() = given.node_checks().items();
  out.mutable_node_checks()->MergeFrom(given.checks().items());
  if (!given.has_checks() && !given.has_node_checks()) out.add_node_checks(std::string(catalog::kNodeHealthCheck));
  return out;
}

Result<schema::KvTransactRequest> parse_transaction(std::string_view json) {
  json::Reader reader(json);
  if (reader.next() != json::Kind::kArray)
    return {Code::kInvalid, "Failed to parse body: expected an array of operations"};

  schema::KvTransactRequest out;
  for (json::Kind next = reader.next(); next != json::Kind::kArrayEnd; next = reader.next()) {
    const size_t begin = reader.token_offset();
    if (next == json::Kind::kError || !reader.skip()) return reader.error().wrap("Failed to parse body");

    schema::TxnOperation operation;
    const std::string where = std::format("operation {}", out.operations_size());
    const Result<> read = schema::read_json(json.substr(begin, reader.offset() - begin), &operation);
    if (!read.ok()) return Error(read.error()).wrap("Failed to parse body: " + where);
    if (!operation.has_kv()) {
      return {Code::kUnsupported,
              where + " has no \"KV\": the catalogue follows the agents, so change it through /v1/agent"};
    }
    *out.add_operations() = std::move(*operation.mutable_kv());
  }

  if (reader.next() != json::Kind::kEnd) return reader.error().wrap("Failed to parse body");
  return out;
}

}  // namespace steppe::consul
