#include "agent/routes/openapi/openapi.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <format>
#include <map>

#include "agent/endpoint/route.h"
#include "agent/schema/json_schema.h"
#include "init/base/assert.h"
#include "init/base/text.h"
#include "init/base/version.h"

namespace steppe::openapi {
namespace {

using endpoint::HttpRoute;
using endpoint::Method;
using endpoint::RequestBody;
using endpoint::ResponseShape;
using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;

constexpr std::string_view kString = R"({"type":"string"})";
constexpr std::string_view kInteger = R"({"type":"integer","format":"int64"})";
constexpr std::string_view kBoolean = R"({"type":"boolean"})";
constexpr std::string_view kBinaryContent =
    R"({"application/octet-stream":{"schema":{"type":"string","format":"binary"}}})";
constexpr std::string_view kUntypedContent = R"({"application/json":{},"text/plain":{}})";

// What http::build_request() reads for every request that has a `query` or a `write`.
struct SharedParameter {
  std::string_view name, schema;
  std::string_view only_with;  // empty: with either
  std::string_view description;
};
constexpr SharedParameter kSharedParameters[] = {
    {"region", kString, "", "By default, the agent's region."},
    {"namespace", kString, "", "Lists take * for all namespaces."},
    {"index", kInteger, "query", "Wait until the answer's X-Nomad-Index is above this."},
    {"wait", kString, "query", "The longest wait for that index, such as 30s."},
    {"stale", kBoolean, "query", "Let a server answer that may be behind the leader."},
    {"prefix", kString, "query", "In a list: only ids that begin with this."},
    {"filter", kString, "query", "In a list: only entries for which this expression holds."},
    {"per_page", kInteger, "query", "In a list: the size of a page."},
    {"next_token", kString, "query", "In a list: X-Nomad-NextToken of the page before."},
    {"reverse", kBoolean, "query", "In a list: reverse the order."},
    {"accept", kString, "write", "Names a harm that the write may do, by its ID or its kind. May be repeated."},
    {"idempotency_token", kString, "write", "Makes a repeated dispatch return the first one's job."},
};

struct Path {
  std::string text;        // "/v1/job/{job_id}"
  std::string nameless;    // "/v1/job/{}"
  std::string identifier;  // "_job_by_job_id"
  std::string_view tag;    // "job"
  std::vector<std::string_view> parameters;
  std::map<std::string, const HttpRoute*> operations;  // by lower-case verb
};

Path parse_path(std::string_view pattern) {
  Path path;
  for (std::string_view segment : split(pattern.substr(1), '/')) {
    const bool is_parameter = segment.starts_with(':');
    if (is_parameter) {
      segment.remove_prefix(1);
      path.parameters.push_back(segment);
    }
    path.text += is_parameter ? std::format("/{{{}}}", segment) : std::format("/{}", segment);
    path.nameless += is_parameter ? "/{}" : std::format("/{}", segment);
    if (segment == "v1") continue;

    if (path.tag.empty()) path.tag = segment;
    path.identifier += is_parameter ? "_by_" : "_";
    for (const char c : segment) path.identifier += c == '-' || c == '.' ? '_' : c;
  }
  return path;
}

// OpenAPI forbids two paths that differ only in their parameters' names. Such routes get the first one's names.
std::map<std::string, Path> collect_paths() {
  std::map<std::string, Path> paths;
  for (const HttpRoute& route : endpoint::http_routes()) {
    const Path parsed = parse_path(route.pattern);
    Path& path = paths.try_emplace(parsed.nameless, parsed).first->second;
    if (route.verbs.has(endpoint::Verb::kGet)) path.operations["get"] = &route;
    if (route.verbs.has(endpoint::Verb::kPut)) path.operations["put"] = &route;
    if (route.verbs.has(endpoint::Verb::kPost)) path.operations["post"] = &route;
    if (route.verbs.has(endpoint::Verb::kDelete)) path.operations["delete"] = &route;
  }
  return paths;
}

std::string_view parameter_schema(const Descriptor& request, std::string_view dotted_path) {
  const size_t dot = dotted_path.find('.');
  const FieldDescriptor* field = request.FindFieldByName(std::string(dotted_path.substr(0, dot)));
  STEPPE_ASSERT(field != nullptr);
  if (dot != std::string_view::npos) return parameter_schema(*field->message_type(), dotted_path.substr(dot + 1));

  if (field->is_repeated()) return R"({"type":"array","items":{"type":"string"}})";
  if (field->cpp_type() == FieldDescriptor::CPPTYPE_STRING) return kString;
  return field->cpp_type() == FieldDescriptor::CPPTYPE_BOOL ? kBoolean : kInteger;
}

// The schemas of a route's own query parameters, by name.
std::map<std::string_view, std::string_view> own_parameters(const HttpRoute& route, const Descriptor& request) {
  std::map<std::string_view, std::string_view> own;
  for (const auto& [name, field] : endpoint::query_fields(route)) own[name] = parameter_schema(request, field);

  // http::build_request() reads these without the table.
  if (route.method == Method::kOperatorSchedulerSetConfiguration) own["cas"] = kInteger;
  if (route.method == Method::kVariablesApply) {
    for (const std::string_view name : {"lock-acquire", "lock-renew", "lock-release"}) own[name] = kString;
  }
  return own;
}

std::string capability_names(const endpoint::Row& row) {
  std::string names;
  for (unsigned i = 0; i < static_cast<unsigned>(endpoint::Capability::kCount); ++i) {
    const auto capability = static_cast<endpoint::Capability>(i);
    if (!row.any_of.has(capability)) continue;
    names += std::format("{}`{}`", names.empty() ? "" : " or ", endpoint::capability_name(capability));
  }
  return names;
}

const Descriptor& shown_reply(Method method) {
  // http::Api shows a change of eligibility as it shows a drain.
  if (method == Method::kNodeUpdateEligibility) method = Method::kNodeUpdateDrain;
  return *endpoint::new_reply(method)->GetDescriptor();
}

class DescriptionWriter {
 public:
  explicit DescriptionWriter(std::string* into) : out_(into), schemas_(out_, "#/components/schemas/") {}

  void document() {
    out_.begin_object();
    text("openapi", "3.1.0");
    object("info", [&] {
      text("title", "Steppe");
      text("version", kReleaseVersion);
    });
    raw("security", R"([{"token":[]},{"bearer":[]},{}])");
    object("paths", [&] {
      for (const auto& entry : collect_paths()) object(entry.second.text, [&] { path_item(entry.second); });
    });
    object("components", [&] { components(); });
    out_.end_object();
  }

 private:
  void text(std::string_view key, std::string_view value) {
    out_.key(key);
    out_.text(value);
  }

  void raw(std::string_view key, std::string_view value) {
    out_.key(key);
    out_.raw(value);
  }

  void object(std::string_view key, const auto& write_members) {
    out_.key(key);
    out_.begin_object();
    write_members();
    out_.end_object();
  }

  // Of the whole message, or of one field.
  void json_content(const Descriptor& type, std::string_view field = {}) {
    object("content", [&] {
      object("application/json", [&] {
        out_.key("schema");
        if (field.empty()) schemas_.message(type);
        else schemas_.field(type, field);
      });
    });
  }

  void path_item(const Path& path) {
    for (const auto& entry : path.operations) {
      object(entry.first, [&] {
        text("operationId", entry.first + path.identifier);
        operation(path, *entry.second);
      });
    }
  }

  void operation(const Path& path, const HttpRoute& route) {
    const endpoint::Row& row = endpoint::row(route.method);
    text("summary", row.name);
    raw("tags", std::format(R"(["{}"])", path.tag));
    if (!row.any_of.empty()) text("description", std::format("With ACLs, it needs {}.", capability_names(row)));

    const Descriptor& request = *endpoint::new_request(route.method)->GetDescriptor();
    parameters(path, route, request);
    if (route.body != RequestBody::kNone) object("requestBody", [&] { request_body(route, request); });
    object("responses", [&] { responses(route); });
  }

  void parameters(const Path& path, const HttpRoute& route, const Descriptor& request) {
    out_.key("parameters");
    out_.begin_array();
    for (const std::string_view name : path.parameters)
      out_.raw(std::format(R"({{"name":"{}","in":"path","required":true,"schema":{}}})", name, kString));

    const auto own = own_parameters(route, request);
    for (const auto& [name, type] : own)
      out_.raw(std::format(R"({{"name":"{}","in":"query","schema":{}}})", name, type));

    const FieldDescriptor* options = request.FindFieldByName("query");
    if (options == nullptr) options = request.FindFieldByName("write");
    for (const SharedParameter& shared : kSharedParameters) {
      if (options == nullptr || own.contains(shared.name)) continue;
      if (shared.only_with.empty() || shared.only_with == options->name())
        out_.raw(std::format(R"({{"$ref":"#/components/parameters/{}"}})", shared.name));
    }
    out_.end_array();
  }

  void request_body(const HttpRoute& route, const Descriptor& request) {
    if (route.body == RequestBody::kJson || route.body == RequestBody::kStream) raw("required", "true");
    if (route.body == RequestBody::kJson || route.body == RequestBody::kOptional) json_content(request);
    else raw("content", kBinaryContent);
  }

  void responses(const HttpRoute& route) {
    const Descriptor& reply = shown_reply(route.method);
    if (route.shape == ResponseShape::kWebSocket) object("101", [&] { text("description", "A WebSocket"); });
    else object("200", [&] { success(route, reply); });

    if (route.shape == ResponseShape::kField && reply.FindFieldByName("http_status") != nullptr)
      object("204", [&] { text("description", "Success, with nothing to show"); });
    raw("default", R"({"$ref":"#/components/responses/Error"})");
  }

  void success(const HttpRoute& route, const Descriptor& reply) {
    text("description", route.shape == ResponseShape::kFrames ? "A stream of JSON objects, or of text" : "Success");
    switch (route.shape) {
      case ResponseShape::kReply: json_content(reply); break;
      case ResponseShape::kField: json_content(reply, route.field); break;
      case ResponseShape::kAgent:
      case ResponseShape::kFrames: raw("content", kUntypedContent); break;
      case ResponseShape::kBytes: raw("content", R"({"text/plain":{}})"); break;
      case ResponseShape::kFile: raw("content", kBinaryContent); break;
      case ResponseShape::kEmpty:
      case ResponseShape::kWebSocket: break;
    }
  }

  void components() {
    object("securitySchemes", [&] {
      raw("token", R"({"type":"apiKey","in":"header","name":"X-Nomad-Token"})");
      raw("bearer", R"({"type":"http","scheme":"bearer"})");
    });
    object("responses", [&] {
      object("Error", [&] {
        text("description", "The error as text. A variable's conflict and a failed health check are JSON.");
        raw("content", kUntypedContent);
      });
    });
    object("parameters", [&] {
      for (const SharedParameter& shared : kSharedParameters) {
        object(shared.name, [&] {
          text("name", shared.name);
          text("in", "query");
          text("description", shared.description);
          raw("schema", shared.schema);
        });
      }
    });

    out_.key("schemas");
    schemas_.definitions();
  }

  json::Writer out_;
  schema::JsonSchemaWriter schemas_;
};

}  // namespace

std::string describe_api() {
  std::string description;
  DescriptionWriter(&description).document();
  return description;
}

}  // namespace steppe::openapi
