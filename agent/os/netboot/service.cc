#include "agent/os/netboot/service.h"

#include <algorithm>
#include <format>
#include <list>

#include "agent/os/netboot/boot_http.h"
#include "agent/os/netboot/dhcp.h"
#include "agent/os/netboot/netboot_endpoint.h"
#include "agent/os/netboot/proxy_dhcp.h"
#include "agent/os/netboot/rows.h"
#include "agent/os/netboot/tftp.h"
#include "agent/state/tables/tables.h"
#include "init/io/host_address.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::netboot {
namespace {

constexpr Duration kLookAtCards = std::chrono::seconds(5);  // addresses come and go, and ports become free
constexpr Duration kLookWhileOff = std::chrono::minutes(1);

bool in_networks(const schema::NetbootSettings& settings, const std::string& ip) {
  const Result<kernel::IpAddress> address = kernel::IpAddress::parse(ip);
  return address.ok() && std::ranges::any_of(settings.networks(), [&](const std::string& text) {
           const Result<kernel::IpPrefix> network = kernel::IpPrefix::parse(text);
           return network.ok() && network->contains(*address);
         });
}

}  // namespace

// Opens and closes ports until they are those that the settings ask for.
class Service::Ports {
 public:
  Ports(server::Core& core, endpoint::Caller& cluster, io::Network& network, std::unique_ptr<io::Links> links,
        Options options)
      : core_(core),
        network_(network),
        links_(std::move(links)),
        options_(std::move(options)),
        files_(core.loop, options_.images),
        http_(core, cluster, files_, options_.host_names),
        tftp_(core.loop, network, core.log, std::bind_front(&Ports::open_file, this)),
        methods(core, files_, options_.server_target, std::bind_front(&Ports::describe, this)),
        scope(core.loop) {}

  io::Task<void> run(std::stop_token stop) {
    io::Event changed(core_.loop);
    while (!stop.stop_requested()) {
      changed.reset();
      const auto watch = core_.store.watches().wait({state::WatchKey::item(tables::kNetbootSettings, "")},
                                                    [&](uint64_t) { changed.set(); });
      const std::optional<schema::NetbootSettings> settings = stored_settings(core_.store.snapshot());
      const schema::NetbootSettings wanted = settings && options_.serves() ? *settings : schema::NetbootSettings();
      co_await follow(wanted);
      // Before anybody asks: firmware gives up within seconds, which a slow disk may need. Status names one that lacks.
      for (const schema::NetbootImage& image : wanted.images()) (void)co_await files_.open(image);
      files_.trim();
      (void)co_await changed.wait(io::Deadline::in(core_.loop, settings ? kLookAtCards : kLookWhileOff, stop));
    }
    co_await follow(schema::NetbootSettings());
  }

 private:
  struct Card {
    Card(io::Loop& loop, io::Link link) : link(std::move(link)), scope(loop) {}
    io::Link link;
    io::Scope scope;
  };

  bool binds_all() const { return options_.bind == "0.0.0.0" || options_.bind == "::"; }

  io::Task<Result<std::shared_ptr<const std::string>>> open_file(std::string name) {
    return open_offered_file(core_, files_, std::move(name));
  }

  void describe(schema::NetbootStatusReply& reply) const {
    if (port_ != 0) {
      const auto own = std::ranges::find(core_.servers, core_.settings.name, &server::ServerInfo::name);
      const std::string& rpc = own == core_.servers.end() ? core_.settings.rpc_address : own->rpc_address;
      const std::string host = io::HostAddress::parse(rpc, port_).value_or(io::HostAddress()).host;
      reply.set_url("http://" + io::HostAddress{host, port_}.text());
    }
    for (const Card& card : cards_) reply.add_links(card.link.name + " " + card.link.ip);
    for (const std::string& fault : faults_) reply.add_warnings(fault);
    if (options_.certificates) {
      reply.add_warnings("agents here need certificates (tls.rpc), and machines that are admitted get none");
    }
  }

  Result<> open_http(uint16_t port) {
    STEPPE_TRY(std::unique_ptr<io::Listener> listener, network_.listen({.ip = options_.bind, .port = port}));
    listening_.emplace(core_.loop);
    listening_->spawn(http_.serve(std::move(listener), listening_->token()));
    port_ = port;
    core_.log.info("machines may start from this server", {{"port", port}});
    return {};
  }

  Result<> open_card(const io::Link& link) {
    STEPPE_TRY(std::unique_ptr<io::DatagramSocket> offers, links_->bind(link, kDhcpServerPort));
    STEPPE_TRY(std::unique_ptr<io::DatagramSocket> requests, links_->bind(link, kBootServerPort));
    STEPPE_TRY(std::unique_ptr<io::DatagramSocket> files, links_->bind(link, kTftpPort));
    const std::string& http_ip = binds_all() || options_.bind.contains(':') ? link.ip : options_.bind;
    io::Scope& own = cards_.emplace_back(core_.loop, link).scope;
    own.spawn(answer_boot_requests(core_, files_, started_, {std::move(offers), kDhcpServerPort, link.ip, http_ip},
                                   own.token()));
    own.spawn(answer_boot_requests(core_, files_, started_, {std::move(requests), kBootServerPort, link.ip, http_ip},
                                   own.token()));
    own.spawn(tftp_.serve(std::move(files), link.ip, own.token()));
    core_.log.info("proxy DHCP and TFTP answer", {{"card", link.name}, {"address", link.ip}});
    return {};
  }

  // Each card once.
  Result<std::vector<io::Link>> wanted_links(const schema::NetbootSettings& settings) {
    std::vector<io::Link> wanted;
    if (settings.networks().empty() || port_ == 0) return wanted;
    STEPPE_TRY(const std::vector<io::Link> all, links_->list());
    for (const io::Link& link : all) {
      const bool new_card = !std::ranges::contains(wanted, link.name, &io::Link::name);
      if (new_card && in_networks(settings, link.ip)) wanted.push_back(link);
    }
    if (wanted.empty())
      return Error(Code::kNotFound, "no proxy DHCP here: this server has no address in those networks");
    return wanted;
  }

  io::Task<void> follow(schema::NetbootSettings settings) {
    std::vector<std::string> faults;
    const auto note = [&](const Result<>& done) {
      if (!done.ok()) faults.push_back(done.error().message());
    };
    if (listening_ && port_ != settings.port()) {
      port_ = 0;
      listening_->request_stop();
      co_await listening_->join();
      listening_.reset();
    }
    if (!listening_ && settings.port() != 0) note(open_http(static_cast<uint16_t>(settings.port())).wrap("no HTTP"));
    const Result<std::vector<io::Link>> found = wanted_links(settings);
    if (!found.ok()) note(found.error());
    const std::vector<io::Link> wanted = found.value_or(std::vector<io::Link>());
    for (auto card = cards_.begin(); card != cards_.end();) {
      const bool stays = std::ranges::contains(wanted, card->link);
      if (!stays) {
        card->scope.request_stop();
        co_await card->scope.join();
      }
      card = stays ? std::next(card) : cards_.erase(card);
    }
    for (const io::Link& link : wanted) {
      if (!std::ranges::contains(cards_, link, &Card::link)) note(open_card(link).wrap("no proxy DHCP"));
    }
    for (const std::string& fault : faults) {
      if (!std::ranges::contains(faults_, fault)) core_.log.warn("network boot", {{"fault", fault}});
    }
    faults_ = std::move(faults);
  }

  server::Core& core_;
  io::Network& network_;
  const std::unique_ptr<io::Links> links_;
  const Options options_;
  ImageFiles files_;
  StartedCards started_;
  BootHttp http_;
  TftpServer tftp_;
  std::optional<io::Scope> listening_;
  uint16_t port_ = 0;  // of HTTP; 0: it is closed
  std::list<Card> cards_;
  std::vector<std::string> faults_;

 public:
  NetbootEndpoint methods;
  io::Scope scope;
};

Service::Service(server::Core& core, endpoint::Caller& cluster, io::Network& network, std::unique_ptr<io::Links> links,
                 Options options)
    : ports_(std::make_unique<Ports>(core, cluster, network, std::move(links), std::move(options))) {}
Service::~Service() = default;

void Service::add_methods(endpoint::Dispatcher& dispatcher) { ports_->methods.add_methods(dispatcher); }
void Service::start() { ports_->scope.spawn(ports_->run(ports_->scope.token())); }
void Service::request_stop() { ports_->scope.request_stop(); }
io::Task<void> Service::join() { return ports_->scope.join(); }

}  // namespace steppe::netboot
