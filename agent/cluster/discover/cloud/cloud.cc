#include "agent/cluster/discover/cloud/cloud.h"

#include <algorithm>
#include <cstdlib>

#include "agent/cluster/discover/cloud/search.h"
#include "agent/fetch/dialler.h"
#include "agent/http/client.h"
#include "init/io/epoll_loop.h"
#include "init/io/host_address.h"
#include "init/io/path_file.h"
#include "init/io/posix_net.h"
#include "init/io/scope.h"

namespace steppe::discover {
namespace {

constexpr Duration kMetadataPatience = std::chrono::seconds(5);  // outside a cloud nothing answers there

io::Task<Result<http::Response>> call_origin(io::Loop& loop, const WebRequest& request, io::Deadline deadline) {
  const bool secure = !request.origin.starts_with("http://");
  const std::string authority = request.origin.substr(request.origin.rfind('/') + 1);
  STEPPE_CO_TRY(const io::HostAddress address, io::HostAddress::parse(authority, secure ? 443 : 80));
  const Url url{secure ? "https" : "http", address.host, address.port};

  const std::unique_ptr<io::Network> network = io::make_posix_network(loop);
  const client::Dialler dialler(loop, *network, client::proxies_of_environment());
  STEPPE_CO_TRY(const client::Dialler::Route route, co_await dialler.route(url, request.tls, deadline));

  http::Request sent{
      .method = request.method, .path = request.target, .headers = request.headers, .body = request.body};
  sent.headers.emplace_back("User-Agent", "steppe");
  dialler.address(url, sent);
  http::Client origin(loop, *network, io::system_rng(), {route.addresses, authority, route.handshake},
                      {.body = kLargestAnswer});
  co_return co_await origin.call(std::move(sent), std::move(deadline));
}

io::Task<void> exchange(io::Loop& loop, const WebRequest& request, io::Deadline deadline, Result<http::Response>& out) {
  out = co_await call_origin(loop, request, std::move(deadline));
}

class HostSurroundings final : public Surroundings {
 public:
  HostSurroundings(const Clock& clock, std::stop_token stop)
      : clock_(clock), end_(clock.now() + kLongestSearch), stop_(std::move(stop)) {}

  Result<http::Response> send(const WebRequest& request) override {
    if (stop_.stop_requested()) return Error(Code::kCancelled, "the agent is stopping");
    STEPPE_TRY(const std::unique_ptr<io::EpollLoop> loop, io::EpollLoop::create(1));

    // A wait is stopped on its own loop's thread.
    std::stop_source here;
    const std::stop_callback relay(stop_, [&] { loop->post([&] { here.request_stop(); }); });
    const Duration left =
        std::min(end_ - clock_.now(), request.origin == kMetadata ? kMetadataPatience : kLongestSearch);
    Result<http::Response> out;
    io::start_root(*loop, exchange(*loop, request, io::Deadline::in(*loop, left, here.get_token()), out),
                   [&] { loop->stop(); });
    loop->run();
    return out;
  }
  std::string variable(const char* name) override {
    const char* value = std::getenv(name);
    return value == nullptr ? "" : value;
  }
  Result<std::string> file(const std::string& path) override {
    // A pipe could hold the thread for ever.
    if (io::kind_of_path(path) != io::PathKind::kFile)
      return Error(Code::kDenied, path + " is no file that can be read");
    return io::read_path(path, Bytes::mib(1));
  }
  WallTime wall() override { return clock_.wall(); }

 private:
  const Clock& clock_;
  MonoTime end_;
  std::stop_token stop_;
};

Result<> run_search(Search& search) {
  switch (search.provider.kind) {
    case Provider::Kind::kAws: return search_aws(search);
    case Provider::Kind::kAzure: return search_azure(search);
    case Provider::Kind::kDigitalOcean: return search_digitalocean(search);
    case Provider::Kind::kGce: return search_gce(search);
    case Provider::Kind::kHetzner: return search_hetzner(search);
    case Provider::Kind::kConsul:
    case Provider::Kind::kMdns:
    case Provider::Kind::kProgram:
    case Provider::Kind::kSrv: break;
  }
  return Error(Code::kInvalid, search.provider.shown + " is no cloud");
}

}  // namespace

std::unique_ptr<Surroundings> host_surroundings(const Clock& clock, std::stop_token stop) {
  return std::make_unique<HostSurroundings>(clock, std::move(stop));
}

Result<std::vector<io::Address>> find_in_cloud(const Provider& provider, uint16_t port, Surroundings& surroundings) {
  Search search(provider, surroundings);
  if (provider.kind == Provider::Kind::kConsul) return search_consul(search);
  STEPPE_TRY_VOID(run_search(search));
  std::vector<io::Address> out;
  for (const std::string& ip : search.found()) out.push_back({.ip = ip, .port = port});
  if (out.empty())
    return Error(Code::kNotFound,
                 "the cloud lists no such machine with an address: check the provider's keys and the machines' tags");
  return out;
}

}  // namespace steppe::discover
