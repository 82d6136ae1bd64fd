#include "agent/main/node_neighbours.h"

#include "agent/client/fingerprint/fingerprint.h"
#include "agent/main/own_ports.h"
#include "agent/tls/certificate.h"
#include "init/io/posix_net.h"

namespace steppe::agent {
namespace {

// Layers that are kept for neighbours go before the images that the node itself may need.
constexpr double kPercentBelowCollection = 5;

std::vector<schema::HeldImage> held_images(const registry::ImageStore& store) {
  std::vector<schema::HeldImage> images;
  for (const auto& listed : store.list().value_or(std::vector<registry::ImageStore::Listed>())) {
    schema::HeldImage& image = images.emplace_back();
    image.set_namespace_(listed.stored.scope);
    image.set_name(listed.stored.name);
    image.set_digest(listed.stored.image.digest);
    for (const registry::Layer& layer : listed.stored.image.layers) image.set_size(image.size() + layer.size);
  }
  return images;
}

// An agent for development opens no port to the network.
std::string ip_to_serve_at(const Settings& settings) {
  return settings.dev && is_loopback(settings.bind_address) ? settings.bind_address : address_for_neighbours(settings);
}

}  // namespace

std::string address_for_neighbours(const Settings& settings) {
  const std::string& named = settings.advertise_address;
  if (tls::is_ip_address(named) && !is_loopback(named) && !settings.node.http_addr_is_own) return named;
  return client::own_address(settings.node, client::MachineView::look_at_network());
}

NodeNeighbours::NodeNeighbours(io::Loop& loop, const log::Logger& logger, endpoint::Caller& servers,
                               const Settings& settings, const registry::ImageStore& images, Identity identity)
    : loop_(loop),
      servers_(servers),
      region_(settings.region),
      identity_(std::move(identity)),
      network_(io::make_posix_network(loop)),
      server_(loop, *network_, io::system_rng(), logger),
      sharing_({loop, *network_, logger, server_, std::bind_front(&NodeNeighbours::ask_leader, this)},
               {.directory = images.path() + "/shared",
                .max_used_percent = settings.gc_disk_usage_threshold - kPercentBelowCollection,
                .is_edge = settings.edge.enabled,
                .own_ip = std::bind_front(ip_to_serve_at, std::cref(settings)),
                .images = std::bind_front(held_images, std::cref(images))}) {}

io::Task<endpoint::Outcome<schema::ContentShareReply>> NodeNeighbours::ask_leader(schema::ContentShareRequest request,
                                                                                  io::Deadline deadline) {
  const content::NodeContent::Identity who = identity_();
  if (who.node_id.empty()) co_return Error(Code::kUnavailable, "the node has no id yet");
  request.mutable_write()->set_region(region_);
  request.set_node_id(who.node_id);
  request.set_secret_id(who.secret.reveal());

  const endpoint::CallContext context{.home = &loop_,
                                      .token = who.secret,
                                      .peer = {.role = endpoint::CertificateRole::kClient},
                                      .deadline = std::move(deadline)};
  STEPPE_CO_TRY(const auto reply, co_await servers_.call<endpoint::Method::kContentShare>(request, context));
  co_return std::move(*reply);
}

void NodeNeighbours::offer_extension(std::string digest, std::string path) {
  loop_.post([this, digest = std::move(digest), path = std::move(path)] {
    if (running_ != nullptr) running_->spawn(sharing_.offer({.digest = digest}, path));
  });
}

io::Task<void> NodeNeighbours::run(std::stop_token stop) {
  io::Scope scope(loop_);
  running_ = &scope;
  scope.spawn(server_.run(stop));
  scope.spawn(sharing_.run(stop));
  co_await scope.join();
  running_ = nullptr;
}

}  // namespace steppe::agent
