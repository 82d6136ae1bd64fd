#include "agent/server/addresses/address_endpoint.h"

#include <algorithm>
#include <format>
#include <map>
#include <ranges>

#include "agent/model/floating/floating_address.h"
#include "agent/model/node_addresses.h"
#include "agent/schema/node.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/core/query.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/state/addresses/address_rows.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::addresses {
namespace {

using endpoint::bad_request;
using endpoint::Outcome;

constexpr Duration kProbeLimit = std::chrono::seconds(10);
constexpr int kMaxNodesAsked = 3, kMaxSubnetsNamed = 8;

struct Network {
  kernel::IpPrefix subnet;
  std::vector<std::string> node_ids;
};

std::vector<std::string_view> listed_in(const schema::Node& node, std::string_view attribute) {
  const auto found = node.attributes().find(std::string(attribute));
  return found == node.attributes().end() ? std::vector<std::string_view>() : split(found->second, ',');
}

Outcome<Network> choose_network(const std::map<std::string, Network>& all, const kernel::IpAddress& address) {
  const Network* best = nullptr;
  std::vector<std::string> names;
  for (const auto& [name, one] : all) {
    if (std::ssize(names) < kMaxSubnetsNamed) names.push_back(name);
    if (one.subnet.contains(address) && (best == nullptr || one.node_ids.size() > best->node_ids.size())) best = &one;
  }

  if (all.empty())
    return bad_request(
        "no ready node can hold a floating address: that needs an Ethernet network, and an agent that runs as "
        "root");
  if (best == nullptr)
    return bad_request(std::format("{} is on no node's network. Ready nodes can hold addresses of {}", address.text(),
                                   join(names, ", ")));
  if (address == model::first_address(best->subnet) ||
      (address.size == 4 && address == model::last_address(best->subnet)))
    return bad_request(
        std::format("{} is the network or broadcast address of {}", address.text(), best->subnet.text()));
  return *best;
}

// Decodes every node. Any thread.
Outcome<Network> network_of(const state::Snapshot& snapshot, const kernel::IpAddress& address) {
  const std::string text = address.text();
  std::map<std::string, Network> all;
  std::string owner;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& view) {
    const schema::Node node = view.decode();
    for (const std::string_view attribute :
         {model::kAddressesAttribute, std::string_view("unique.network.ip-address")}) {
      if (std::ranges::contains(listed_in(node, attribute), text)) owner = node.name();
    }

    for (const std::string_view name : listed_in(node, model::kFloatingSubnetsAttribute)) {
      const Result<kernel::IpPrefix> subnet = kernel::IpPrefix::parse(name);
      if (!subnet.ok() || view.status() != state::NodeStatus::kReady) continue;
      Network& network = all[std::string(name)];
      network.subnet = *subnet;
      network.node_ids.push_back(node.id());
    }
    return owner.empty();
  });

  if (!owner.empty()) return bad_request(std::format("{} is the address of node {}", text, owner));
  return choose_network(all, address);
}

Outcome<kernel::IpAddress> requested_address(const std::string& text) {
  const Result<kernel::IpAddress> address = model::parse_floating_address(text);
  if (!address.ok()) return bad_request(address.error().message());
  return *address;
}

}  // namespace

void AddressEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  using enum endpoint::Method;
  const server::LedMethods methods{dispatcher, core_, *this};
  methods.add<kAddressList>(&AddressEndpoint::list);
  methods.add_with_retries<kAddressAdd>(&AddressEndpoint::add);
  methods.add_with_retries<kAddressRemove>(&AddressEndpoint::remove);
  methods.add<kAddressReport>(&AddressEndpoint::report);
}

AddressEndpoint::Done AddressEndpoint::list(const schema::EmptyRequest&, const endpoint::Call& call,
                                            schema::AddressListReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  server::set_meta(core_, snapshot.index(), reply.mutable_meta());

  for (const schema::FloatingAddress& declared : tables::kFloatingAddresses.list(snapshot)) {
    const bool is_asked_for = call.space() == "*" || call.space() == declared.namespace_();
    if (!is_asked_for || !call.identity().allows(endpoint::Capability::kReadJob, declared.namespace_())) continue;

    const std::string user = co_await io::run_blocking(core_.loop, [&] { return user_of(snapshot, declared); });
    *reply.add_addresses() = status_of(snapshot, declared, user);
  }
  co_return Outcome<>();
}

AddressEndpoint::Done AddressEndpoint::check_unused(std::string address, std::vector<std::string> node_ids,
                                                    std::stop_token stop) {
  schema::AddressProbeRequest request;
  request.set_address(address);
  std::string failure;

  for (const std::string& node_id : node_ids | std::views::take(kMaxNodesAsked)) {
    request.set_node_id(node_id);
    const endpoint::CallContext context{.home = &core_.loop,
                                        .peer = {.role = endpoint::CertificateRole::kServer},
                                        .deadline = io::Deadline::in(core_.loop, kProbeLimit, stop)};
    const auto answer = co_await nodes_.call<endpoint::Method::kClientAddressProbe>(request, context);
    if (!answer.ok()) failure = answer.error().message();
    else if ((*answer)->card().empty()) co_return Outcome<>();
    else
      co_return bad_request(
          std::format("{} is in use by the device with the MAC address {}", address, (*answer)->card()));
  }
  co_return bad_request(std::format("no node could check that {} is free: {}", address, failure));
}

AddressEndpoint::Done AddressEndpoint::add(const schema::AddressAddRequest& request, const endpoint::Call& call,
                                           schema::AddressReply& reply) {
  STEPPE_CO_TRY(const kernel::IpAddress address, requested_address(request.address()));
  const std::string text = address.text();
  const std::string space = request.for_namespace().empty() ? "default" : request.for_namespace();
  const state::Snapshot snapshot = core_.store.snapshot();
  if (!std::ranges::contains(server::namespace_names(snapshot), space))
    co_return bad_request(std::format("the namespace \"{}\" does not exist", space));

  schema::FloatingAddress& declared = *reply.mutable_declared();
  const bool is_known = tables::kFloatingAddresses.read(snapshot, text, declared);
  if (is_known && declared.namespace_() != space) {
    co_return bad_request(
        std::format("{} is declared for the namespace {}: remove it first", text, declared.namespace_()));
  }

  // A known address follows a change of its network's prefix length.
  const auto find_network = [&] { return network_of(snapshot, address); };
  Outcome<Network> found = co_await io::run_blocking(core_.loop, find_network);
  if (is_known && (!found.ok() || !lost_subnet(snapshot, declared))) co_return Outcome<>();
  STEPPE_CO_TRY(const Network network, std::move(found));
  if (!is_known) STEPPE_CO_TRY_VOID(co_await check_unused(text, network.node_ids, call.deadline().stop));

  declared.set_address(text);
  declared.set_namespace_(space);
  declared.set_subnet(network.subnet.text());
  server::ItemBatch batch;
  batch.put(tables::kFloatingAddresses, text, declared).if_index(tables::kFloatingAddresses.row_index(snapshot, text));
  co_return co_await batch.commit(core_, *reply.mutable_meta());
}

AddressEndpoint::Done AddressEndpoint::remove(const schema::AddressRemoveRequest& request, const endpoint::Call&,
                                              schema::AddressReply& reply) {
  STEPPE_CO_TRY(const kernel::IpAddress address, requested_address(request.address()));
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto stored = tables::kFloatingAddresses.find_or_new(snapshot, address.text());
  if (stored.index == 0) co_return endpoint::Failure(404, Code::kNotFound, stored.id + " is not declared");

  if (const std::string user = user_of(snapshot, stored.row); !user.empty()) {
    co_return bad_request(std::format("job \"{}\" in the namespace {} has {}: stop it, or run it without the address",
                                      user, stored.row.namespace_(), stored.id));
  }

  *reply.mutable_declared() = stored.row;
  server::ItemBatch batch;
  batch.erase(tables::kFloatingAddresses, stored.id).if_index(stored.index);
  co_return co_await batch.commit(core_, *reply.mutable_meta());
}

AddressEndpoint::Done AddressEndpoint::report(const schema::AddressReportRequest& request, const endpoint::Call&,
                                              schema::AddressReportReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  STEPPE_CO_TRY(const state::NodeView node, server::node_of_request(snapshot, request.node_id(), request.secret_id()));
  const auto stored = tables::kAddressReports.find_or_new(snapshot, node.id().text());

  schema::AddressReport granted;
  for (schema::AddressObservation one : request.report().observations()) {
    one.set_node_id(stored.id);
    std::optional<schema::AddressGrant> grant = grant_for(snapshot, one);
    if (!grant) continue;

    *reply.add_grants() = *std::move(grant);
    *granted.add_observations() = std::move(one);
  }
  if (granted.SerializeAsString() == stored.row.SerializeAsString()) co_return Outcome<>();

  server::ItemBatch batch;
  if (granted.observations().empty()) batch.erase(tables::kAddressReports, stored.id);
  else batch.put(tables::kAddressReports, stored.id, granted);
  co_return co_await batch.commit(core_, *reply.mutable_meta());
}

}  // namespace steppe::addresses
