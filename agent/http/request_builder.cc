#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <format>

#include "agent/http/api.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "init/base/assert.h"
#include "init/base/text.h"
#include "init/json/reader.h"

namespace steppe::http {

namespace pb = google::protobuf;
using endpoint::Failure;
using endpoint::Outcome;

namespace {

// A variable of 64 KiB is shorter even if every byte is escaped.
constexpr size_t kLongestVariableBody = 512 << 10;

// What is neither true nor false is an error, as in Nomad.
Outcome<bool> parse_flag(std::string_view name, const std::string& text) {
  if (text == "1" || text == "t" || text == "T" || text == "true" || text == "TRUE" || text == "True") return true;
  if (text == "0" || text == "f" || text == "F" || text == "false" || text == "FALSE" || text == "False") return false;
  return endpoint::bad_request(std::format("Failed to parse value of \"{}\" (\"{}\") as a bool", name, text));
}

Outcome<int64_t> parse_whole(std::string_view name, const std::string& text) {
  Result<int64_t> value = parse_int(text);
  if (!value.ok()) return endpoint::bad_request(std::format("Failed to parse value of \"{}\" (\"{}\") as an integer", name, text));
  return *value;
}

Result<std::vector<std::string>> parse_string_array(std::string_view text) {
  json::Reader reader(text);
  if (reader.next() != json::Kind::kArray) return reader.error_here("expected an array of strings");
  std::vector<std::string> items;
  json::Kind kind = reader.next();
  for (; kind == json::Kind::kString; kind = reader.next()) items.emplace_back(reader.text());
  if (reader.failed()) return reader.error();
  if (kind != json::Kind::kArrayEnd) return reader.error_here("expected a string");
  return items;
}

// The field at a dotted path; makes the messages on the way.
struct Place {
  pb::Message* message = nullptr;
  const pb::FieldDescriptor* field = nullptr;
};

Place find_place(pb::Message& root, std::string_view path) {
  pb::Message* message = &root;
  const std::vector<std::string_view> parts = split(path, '.');
  for (size_t i = 0; i < parts.size(); ++i) {
    const pb::FieldDescriptor* field = message->GetDescriptor()->FindFieldByName(std::string(parts[i]));
    if (field == nullptr) return {};
    if (i + 1 == parts.size()) return {message, field};
    message = message->GetReflection()->MutableMessage(message, field);
  }
  return {};
}

Outcome<> set_field(pb::Message& root, std::string_view path, std::string_view name, const std::string& text) {
  const Place place = find_place(root, path);
  STEPPE_ASSERT(place.field != nullptr);
  const pb::Reflection& reflection = *place.message->GetReflection();
  if (place.field->is_repeated()) {
    // A JSON array (exec's command), or one value.
    if (!text.starts_with('[')) {
      reflection.AddString(place.message, place.field, text);
      return {};
    }
    Result<std::vector<std::string>> list = parse_string_array(text);
    if (!list.ok()) return endpoint::bad_request(std::format("Failed to parse value of \"{}\": {}", name, list.error().message()));
    for (std::string& item : *list) reflection.AddString(place.message, place.field, std::move(item));
    return {};
  }
  switch (place.field->cpp_type()) {
    case pb::FieldDescriptor::CPPTYPE_STRING: reflection.SetString(place.message, place.field, text); return {};
    case pb::FieldDescriptor::CPPTYPE_BOOL: {
      STEPPE_TRY(const bool value, parse_flag(name, text));
      reflection.SetBool(place.message, place.field, value);
      return {};
    }
    case pb::FieldDescriptor::CPPTYPE_INT64: {
      STEPPE_TRY(const int64_t value, parse_whole(name, text));
      reflection.SetInt64(place.message, place.field, value);
      return {};
    }
    case pb::FieldDescriptor::CPPTYPE_UINT64: {
      STEPPE_TRY(const int64_t value, parse_whole(name, text));
      if (value < 0) return endpoint::bad_request(std::format("Failed to parse value of \"{}\": negative", name));
      reflection.SetUInt64(place.message, place.field, static_cast<uint64_t>(value));
      return {};
    }
    default: assertion_failed("a route fills a field of a type that a query cannot hold");
  }
}

// index and wait: the blocking query.
Outcome<> set_blocking(pb::Message& root, const Query& query) {
  if (const std::string* index = query.find("index"); index && !index->empty()) {
    Result<uint64_t> value = parse_uint(*index);
    if (!value.ok()) return endpoint::bad_request("Invalid index");
    const Place place = find_place(root, "query.min_query_index");
    place.message->GetReflection()->SetUInt64(place.message, place.field, *value);
  }
  if (const std::string* wait = query.find("wait"); wait && !wait->empty()) {
    Result<Duration> value = parse_duration(*wait);
    if (!value.ok()) return endpoint::bad_request("Invalid wait time");
    const Place place = find_place(root, "query.max_query_time_ns");
    place.message->GetReflection()->SetInt64(place.message, place.field, value->count());
  }
  return {};
}

// ?cas=N: only if nobody changed the object since index N. Anything but a number would leave it unguarded: an error.
Outcome<> set_check_and_set(pb::Message& root, const Query& query) {
  const std::string* cas = query.find("cas");
  if (cas == nullptr) return {};
  Result<uint64_t> index = parse_uint(*cas);
  if (!index.ok()) return endpoint::bad_request(std::format("Error parsing cas value: \"{}\" is not an index", *cas));
  STEPPE_TRY_VOID(set_field(root, "config.modify_index", "cas", *cas));
  return set_field(root, "cas", "cas", "true");
}

struct Common {
  const char* parameter;
  const char* field;
};
constexpr Common kReadOptions[] = {{"prefix", "query.prefix"},       {"filter", "query.filter"},         {"per_page", "query.per_page"},
                                   {"next_token", "query.next_token"}, {"namespace", "query.namespace"}, {"region", "query.region"}};
constexpr Common kWriteOptions[] = {{"namespace", "write.namespace"}, {"region", "write.region"}, {"idempotency_token", "write.idempotency_token"}};

Outcome<> set_common(pb::Message& root, const Query& query) {
  if (root.GetDescriptor()->FindFieldByName("query") != nullptr) {
    for (const Common& option : kReadOptions) {
      const std::string* value = query.find(option.parameter);
      if (value && !value->empty()) STEPPE_TRY_VOID(set_field(root, option.field, option.parameter, *value));
    }
    // Only the literal "true" reverses; a bare ?stale is a yes.
    if (query.value("reverse") == "true") STEPPE_TRY_VOID(set_field(root, "query.reverse", "reverse", "true"));
    if (const std::string* stale = query.find("stale")) STEPPE_TRY_VOID(set_field(root, "query.allow_stale", "stale", stale->empty() ? "true" : *stale));
    return set_blocking(root, query);
  }
  if (root.GetDescriptor()->FindFieldByName("write") != nullptr) {
    for (const Common& option : kWriteOptions) {
      const std::string* value = query.find(option.parameter);
      if (value && !value->empty()) STEPPE_TRY_VOID(set_field(root, option.field, option.parameter, *value));
    }
    for (const std::string& harm : query.all("accept")) STEPPE_TRY_VOID(set_field(root, "write.accept", "accept", harm));
  }
  return {};
}

// A body that is to bring a job, without one.
Outcome<> check_job(endpoint::Method method, const pb::Message& root, std::string_view body) {
  using enum endpoint::Method;
  if (method != kJobRegister && method != kJobPlan && method != kJobValidate) return {};
  const pb::FieldDescriptor* field = root.GetDescriptor()->FindFieldByName("job");
  STEPPE_ASSERT(field != nullptr && field->message_type() != nullptr);
  if (!root.GetReflection()->HasField(root, field)) {
    schema::Job bare;
    const bool unwrapped = schema::read_json(body, &bare).ok() && (bare.has_id() || !bare.task_groups().empty());
    return endpoint::bad_request(unwrapped ? "Job must be specified: it stands in \"Job\", as in {\"Job\": {\"ID\": ...}}" : "Job must be specified");
  }
  const pb::Message& job = root.GetReflection()->GetMessage(root, field);
  const std::string id = job.GetReflection()->GetString(job, job.GetDescriptor()->FindFieldByName("id"));
  if (id.empty() && method == kJobRegister) return endpoint::bad_request("Job ID hasn't been provided");
  if (id.empty() && method == kJobPlan) return endpoint::bad_request("Job must have a valid ID");
  return {};
}

Outcome<> check_same(pb::Message& root, const endpoint::RouteMatch& match) {
  if (match.route->same.empty()) return {};
  const Place place = find_place(root, match.route->same);
  STEPPE_ASSERT(place.field != nullptr && !match.parameters.empty());
  const std::string body = place.message->GetReflection()->GetString(*place.message, place.field);
  const endpoint::Method method = match.route->method;
  const bool may_be_left_out = match.route->body == endpoint::RequestBody::kOptional || method == endpoint::Method::kJobDispatch;
  if (body == match.parameters.front().value || (body.empty() && may_be_left_out)) return {};
  switch (method) {
    using enum endpoint::Method;
    case kNodePoolUpsertNodePools: return endpoint::bad_request("Node pool name does not match request path");
    case kJobRegister: return endpoint::bad_request("Job ID does not match name");
    case kJobEvaluate: return endpoint::bad_request("JobID not same as job name");
    default: return endpoint::bad_request(body.empty() ? "JobID must be specified" : "Job ID does not match");
  }
}

// Of two deployments, one in the path and one in the body, neither is known to be meant.
Outcome<> check_deployment(pb::Message& root, const endpoint::RouteMatch& match) {
  if (match.parameters.empty() || match.parameters.front().name != "deployment_id") return {};
  const Place place = find_place(root, "deployment_id");
  if (place.field == nullptr) return {};
  const std::string body = place.message->GetReflection()->GetString(*place.message, place.field);
  if (body.empty() || body == match.parameters.front().value) return {};
  return endpoint::bad_request("Deployment ID does not match");
}

}  // namespace

Outcome<std::unique_ptr<endpoint::Message>> build_request(const endpoint::RouteMatch& match, const Request& request) {
  const endpoint::HttpRoute& route = *match.route;
  if (route.method == endpoint::Method::kVariablesApply && request.body.size() > kLongestVariableBody) {
    return endpoint::bad_request("variables are limited to 64KiB in total size");
  }
  std::unique_ptr<endpoint::Message> message = endpoint::new_request(route.method);
  if (route.body == endpoint::RequestBody::kData) {
    const Place place = find_place(*message, "data");
    STEPPE_ASSERT(place.field != nullptr);
    place.message->GetReflection()->SetString(place.message, place.field, request.body);
  } else if (route.body != endpoint::RequestBody::kNone && route.body != endpoint::RequestBody::kStream) {
    if (request.body.empty() && route.body == endpoint::RequestBody::kJson) return endpoint::bad_request("Request body is empty");
    if (!request.body.empty()) {
      Result<> read = schema::read_json(request.body, message.get());
      if (!read.ok()) return endpoint::bad_request(read.error().message());
    }
  }
  STEPPE_TRY_VOID(check_job(route.method, *message, request.body));
  STEPPE_TRY_VOID(check_same(*message, match));
  STEPPE_TRY_VOID(check_deployment(*message, match));
  for (const endpoint::Parameter& parameter : match.parameters) {
    // A body that holds the whole object names it itself (`same` was checked).
    if (find_place(*message, parameter.name).field == nullptr) continue;
    STEPPE_TRY_VOID(set_field(*message, parameter.name, parameter.name, parameter.value));
  }
  for (const auto& [parameter, field] : endpoint::query_fields(route)) {
    // Without a value it counts as not written: a script's unset variable in "?purge=$PURGE" must not purge.
    const bool repeated = find_place(*message, field).field->is_repeated();
    for (const std::string& value : request.query.all(parameter)) {
      if (!value.empty()) STEPPE_TRY_VOID(set_field(*message, field, parameter, value));
      if (!repeated) break;
    }
  }
  // Nomad follows unless told not to.
  if (route.method == endpoint::Method::kFileSystemStream && request.query.value("follow").empty()) {
    STEPPE_TRY_VOID(set_field(*message, "follow", "follow", "true"));
  }
  if (route.method == endpoint::Method::kOperatorSchedulerSetConfiguration) STEPPE_TRY_VOID(set_check_and_set(*message, request.query));
  // These count by being there.
  for (const char* operation : {"lock-acquire", "lock-renew", "lock-release"}) {
    if (route.method != endpoint::Method::kVariablesApply || !request.query.has(operation)) continue;
    STEPPE_TRY_VOID(set_field(*message, "lock_operations", operation, operation));
  }
  const std::string* secrets = find_header(request.headers, "X-Nomad-CSI-Secrets");
  if (secrets != nullptr && find_place(*message, "secrets_header").field != nullptr)
    STEPPE_TRY_VOID(set_field(*message, "secrets_header", "X-Nomad-CSI-Secrets", *secrets));
  STEPPE_TRY_VOID(set_common(*message, request.query));
  return message;
}

}  // namespace steppe::http
