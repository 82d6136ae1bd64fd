#include "agent/client/services/catalog_readers.h"

#include <algorithm>
#include <format>

#include "agent/endpoint/edge_watch.h"
#include "agent/schema/codec.h"
#include "agent/schema/rpc.pb.h"
#include "agent/services/catalog/consul/views.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

using Subject = CatalogQuery::Subject;

constexpr Duration kTemplateWait = std::chrono::minutes(5), kTemplateCallLimit = std::chrono::minutes(6);
constexpr Duration kFirstCopyLimit = std::chrono::seconds(10);

http::Query selection_of(const CatalogQuery& query) {
  http::Query selection;
  if (!query.datacenter.empty()) selection.add("dc", query.datacenter);
  if (!query.tag.empty()) selection.add("tag", query.tag);
  return selection;
}

Result<std::string> show_subject(Subject subject, const consul::View& view) {
  switch (subject) {
    case Subject::kService: return consul::show_service_health(view);
    case Subject::kServices: return consul::show_services(view);
    case Subject::kNode: return consul::show_node(view);
    case Subject::kNodes: return consul::show_nodes(view);
    case Subject::kDatacenters: break;
  }
  return consul::show_datacenters(view);
}

std::string nomad_services_json(const catalog::Catalog& catalog, const NomadServiceQuery& query) {
  const std::string& wanted = query.namespace_name;
  if (query.name.empty()) {
    auto by_namespace = catalog::list_services(catalog, "nomad", [&](std::string_view one) { return one == wanted; });
    return schema::write_json(by_namespace[wanted]);
  }

  std::vector<catalog::Endpoint> found = catalog.named(query.name);
  const bool in_consul =
      std::ranges::any_of(found, [](const catalog::Endpoint& one) { return catalog::is_of_provider(one, "consul"); });
  std::erase_if(found, [&](const catalog::Endpoint& one) {
    return one.service->name() != query.name || one.set->namespace_() != wanted ||
           !catalog::is_of_provider(one, "nomad") || !catalog.here.reaches(one);
  });
  if (found.empty() && in_consul) return R"({"Services": [], "OtherProvider": true})";

  if (query.choice) catalog::choose(found, query.choice->count, query.choice->key);
  std::ranges::sort(found, {}, [](const catalog::Endpoint& one) { return one.service->id(); });

  schema::ServiceRegistrationsReply reply;
  for (const catalog::Endpoint& one : found) *reply.add_services() = one.registration();
  return schema::write_json(reply);
}

std::string topic_of_query(const CatalogQuery& query, const std::string& own_node) {
  switch (query.subject) {
    case Subject::kService: return topic::service(query.name);
    case Subject::kServices: return topic::kEverything;
    case Subject::kNode: return query.name == own_node ? "" : topic::kEverything;
    case Subject::kNodes:
    case Subject::kDatacenters: break;
  }
  return topic::kNodes;
}

class CopyReader : public CatalogReader {
 public:
  explicit CopyReader(CatalogReaderParts parts) : parts_(std::move(parts)) {}

  io::Task<Result<CatalogAnswer>> read_services(NomadServiceQuery query, uint64_t seen, std::stop_token stop) override {
    std::string wanted = query.name.empty() ? topic::services_in(query.namespace_name) : topic::service(query.name);
    STEPPE_CO_TRY(const uint64_t index, co_await await_copy(std::move(wanted), query.name, seen, std::move(stop)));
    co_return CatalogAnswer{nomad_services_json(*parts_.copy.last_known(), query), index, recalled()};
  }

 protected:
  io::Task<Result<>> fetch(std::string wanted, std::stop_token stop) {
    return parts_.copy.fetch(std::move(wanted), io::Deadline::in(parts_.loop, kFirstCopyLimit, std::move(stop)));
  }

  // Waits for a change that may concern `service`, or with "" for any. Returns the index of the last one.
  io::Task<Result<uint64_t>> await_copy(std::string wanted, std::string service, uint64_t seen, std::stop_token stop) {
    STEPPE_CO_TRY_VOID(co_await fetch(wanted, stop));
    STEPPE_CO_TRY_VOID(co_await parts_.copy.wait_known(io::Deadline::in(parts_.loop, kFirstCopyLimit, stop)));

    const auto index_of = [&](const catalog::Catalog& now) {
      return std::max<uint64_t>(1, service.empty() ? now.index() : now.index_of(service));
    };
    co_await parts_.copy.wait_past(seen, index_of, io::Deadline::in(parts_.loop, kTemplateWait, stop));

    // The change may be that other names have displaced this one.
    if (parts_.copy.in_touch()) STEPPE_CO_TRY_VOID(co_await fetch(wanted, stop));
    co_return index_of(*parts_.copy.last_known());
  }

  bool recalled() const { return parts_.copy.get() == nullptr; }

  const CatalogReaderParts parts_;
};

class BuiltInReader final : public CopyReader {
 public:
  using CopyReader::CopyReader;

  bool takes_identities() const override { return parts_.settings.acls; }
  uint16_t consul_port() const override { return parts_.settings.http_port; }

  io::Task<Result<CatalogAnswer>> read_keys(KeyRead read, Secret identity, uint64_t seen,
                                            std::stop_token stop) override {
    schema::KvReadRequest request;
    request.mutable_query()->set_region(parts_.settings.region);
    request.mutable_query()->set_min_query_index(seen);
    request.mutable_query()->set_max_query_time_ns(
        (parts_.settings.edge ? endpoint::kEdgeWatchTime : kTemplateWait).count());
    if (!is_utf8(read.key)) co_return Error(Code::kInvalid, "the key is not UTF-8");
    request.set_key(std::move(read.key));
    request.set_recurse(read.recurse);

    const Duration limit = parts_.settings.edge ? endpoint::kEdgeWatchLimit : kTemplateCallLimit;
    endpoint::CallContext as_task{.home = &parts_.loop,
                                  .token = std::move(identity),
                                  .peer = {.role = endpoint::CertificateRole::kClient},
                                  .deadline = io::Deadline::in(parts_.loop, limit, std::move(stop))};
    const auto reply = co_await parts_.servers.call<endpoint::Method::kKvRead>(request, std::move(as_task));
    if (!reply.ok()) co_return Error(reply.error());

    const schema::KvReadReply& found = **reply;
    const uint64_t index = std::max<uint64_t>(found.meta().index(), 1);
    if (!found.pairs().empty())
      co_return CatalogAnswer{schema::write_field_json(found, *found.GetDescriptor()->FindFieldByName("pairs")), index};

    // Blank servers of another cluster have no keys.
    if (!parts_.copy.in_touch()) {
      const Result<> ours = co_await parts_.vouch_for_servers();
      if (!ours.ok()) co_return Error(Code::kUnavailable, ours.error().message());
    }
    co_return CatalogAnswer{"null", index};
  }

  io::Task<Result<CatalogAnswer>> read_catalog(CatalogQuery query, uint64_t seen, std::stop_token stop) override {
    std::string wanted = topic_of_query(query, parts_.self().node());
    std::string service = query.subject == Subject::kService ? query.name : "";
    STEPPE_CO_TRY(const uint64_t index,
                  co_await await_copy(std::move(wanted), std::move(service), seen, std::move(stop)));

    const schema::ConsulNode self = parts_.self();
    const http::Query selection = selection_of(query);
    const consul::View view{*parts_.copy.last_known(),
                            self,
                            [](std::string_view) { return true; },
                            selection,
                            query.name,
                            true,
                            query.asker,
                            [&](std::string_view space) { return !parts_.settings.acls || space == query.asker; }};
    Result<std::string> json = show_subject(query.subject, view);
    if (!json.ok() && json.error().code() != Code::kNotFound) co_return json.error();
    co_return CatalogAnswer{json.ok() ? *std::move(json) : "null", index, recalled()};
  }
};

class ConsulReader final : public CopyReader {
 public:
  ConsulReader(CatalogReaderParts parts, providers::HttpPeer& consul) : CopyReader(std::move(parts)), consul_(consul) {}

  bool takes_identities() const override { return false; }
  uint16_t consul_port() const override { return 0; }

  io::Task<Result<CatalogAnswer>> read_keys(KeyRead read, Secret, uint64_t seen, std::stop_token stop) override {
    return ask(consul_request(read), seen, std::move(stop));
  }

  io::Task<Result<CatalogAnswer>> read_catalog(CatalogQuery query, uint64_t seen, std::stop_token stop) override {
    return ask(consul_request(query), seen, std::move(stop));
  }

 private:
  io::Task<Result<CatalogAnswer>> ask(http::Request request, uint64_t seen, std::stop_token stop) {
    request.query.add("index", std::to_string(seen));
    request.query.add("stale", "");
    Result<http::Response> response =
        co_await consul_.call(std::move(request), io::Deadline::in(parts_.loop, kTemplateCallLimit, std::move(stop)));
    if (!response.ok()) co_return Error(Code::kUnavailable, response.error().message());

    const int status = response->status;
    if (status != 200 && status != 404) {
      const Code code = status == 403 ? Code::kDenied : status == 400 ? Code::kInvalid : Code::kUnavailable;
      co_return Error(code, std::format("{} {}", status, to_utf8(response->body.substr(0, 200))));
    }

    CatalogAnswer answer{status == 200 ? std::move(response->body) : "null"};
    if (const std::string* header = http::find_header(response->headers, "X-Consul-Index")) {
      const Result<uint64_t> index = parse_uint(*header);
      if (!index.ok()) co_return Error(Code::kUnavailable, "X-Consul-Index is not a number");
      answer.index = std::max<uint64_t>(*index, 1);
    }
    co_return answer;
  }

  providers::HttpPeer& consul_;
};

std::string route_of(const CatalogQuery& query) {
  switch (query.subject) {
    case Subject::kService: return "/v1/health/service/" + http::percent_encode(query.name);
    case Subject::kServices: return "/v1/catalog/services";
    case Subject::kNode: return "/v1/catalog/node/" + http::percent_encode(query.name);
    case Subject::kNodes: return "/v1/catalog/nodes";
    case Subject::kDatacenters: break;
  }
  return "/v1/catalog/datacenters";
}

}  // namespace

http::Request consul_request(const KeyRead& read) {
  http::Request request{.method = "GET", .path = "/v1/kv/" + providers::encode_path(read.key)};
  if (read.recurse) request.query.add("recurse", "");
  return request;
}

http::Request consul_request(const CatalogQuery& query) {
  return {.method = "GET", .path = route_of(query), .query = selection_of(query)};
}

std::unique_ptr<CatalogReader> make_built_in_reader(CatalogReaderParts parts) {
  return std::make_unique<BuiltInReader>(std::move(parts));
}

std::unique_ptr<CatalogReader> make_consul_reader(CatalogReaderParts parts, providers::HttpPeer& consul) {
  return std::make_unique<ConsulReader>(std::move(parts), consul);
}

}  // namespace steppe::client
