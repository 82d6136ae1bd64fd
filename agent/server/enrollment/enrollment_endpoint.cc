#include "agent/server/enrollment/enrollment_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/schema/log.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/server/core/certificate_expiry.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/enrollment/grants.h"
#include "agent/server/enrollment/join_tokens.h"
#include "agent/server/enrollment/public_addresses.h"
#include "agent/server/enrollment/stored_authority.h"
#include "agent/server/keyring/members.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/items.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

using endpoint::Call;
using endpoint::Method;
using endpoint::Outcome;
using Done = io::Task<Outcome<>>;

// The cards of a member's request are those that stay with the machine. Its node knows only the one that it uses.
schema::ClusterMember with_hardware(const state::Snapshot& snapshot, schema::ClusterMember member) {
  *member.mutable_macs() = member.cards();
  const Result<NodeId> id = NodeId::parse(member.node_ids().empty() ? "" : *member.node_ids().rbegin());
  const auto node = id.ok() ? snapshot.node(*id) : std::nullopt;
  if (!node) return member;

  member.set_serial_number(std::string(state::node_attribute(*node, model::kSerialNumberAttribute)));
  if (!member.macs().empty()) return member;
  const schema::Node whole = node->decode();
  for (const schema::NodeNetworkResource& network : whole.node_resources().node_networks()) {
    if (network.mac_address().find_first_not_of("0:") != std::string::npos) member.add_macs(network.mac_address());
  }
  return member;
}

class EnrollmentEndpoint {
 public:
  explicit EnrollmentEndpoint(Core& core) : core_(core) {}

  Done authority(const schema::EmptyRequest& request, const Call& call, schema::ClusterAuthorityReply& reply) {
    auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
      keys = {state::WatchKey::item(tables::kClusterAuthority, ""), state::WatchKey::item(tables::kServers, ""),
              state::WatchKey::item(tables::kMemberNotices, request.query().prefix()),
              state::WatchKey::item(tables::kPublicAddresses, "")};
      if (auto shown = cluster_authority(snapshot)) {
        *reply.mutable_authority() = *std::move(shown);
        *reply.mutable_servers() = server_addresses(core_);
      }
      reply.set_region(core_.settings.region);
      reply.set_grants_names(true);
      reply.set_one_port(true);

      reply.clear_outdated();
      snapshot.each_item(tables::kMemberNotices, "", state::Order::kForward, [&](const state::ItemView& item) {
        if (item.id().starts_with(request.query().prefix())) reply.add_outdated(std::string(item.id()));
        return true;
      });
      return std::max<uint64_t>({snapshot.item_index(tables::kClusterAuthority), snapshot.item_index(tables::kServers),
                                 snapshot.item_index(tables::kMemberNotices),
                                 snapshot.item_index(tables::kPublicAddresses), 1});
    };
    co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
  }

  Done enroll(const schema::EnrollRequest& request, const Call&, schema::EnrollGrant& reply) {
    STEPPE_CO_TRY(reply, co_await grant_membership(core_, request, Sponsor::kNobody));
    co_return Outcome<>();
  }

  Done adopt(const schema::EnrollRequest& request, const Call&, schema::EnrollGrant& reply) {
    STEPPE_CO_TRY_VOID(check_application(request));
    reply.set_region(core_.settings.region);
    if (request.dry_run()) co_return Outcome<>();

    if (!cluster_authority(core_.store.snapshot())) {
      if (known_regions(core_).size() > 1)
        co_return endpoint::bad_request("an authority serves one region, and this cluster is federated with others");
      STEPPE_CO_TRY(enrollment::Authority first, enrollment::new_authority(enrollment::kDefaultTtl));
      STEPPE_CO_TRY_VOID(co_await store_cluster_authority(core_, std::move(first)));
    }
    STEPPE_CO_TRY(reply, co_await grant_membership(core_, request, Sponsor::kAdministrator));
    co_return Outcome<>();
  }

  Done rotate(const schema::ClusterChangeRequest& request, const Call&, schema::GenericReply& reply) {
    STEPPE_CO_TRY(const enrollment::Authority current, open_cluster_authority(core_));
    STEPPE_CO_TRY(enrollment::Authority next, enrollment::rotate(current, core_.loop.wall()));
    if (!request.certificate_ttl().empty()) {
      STEPPE_CO_TRY(const Duration ttl, enrollment::parse_certificate_ttl(request.certificate_ttl()));
      next.shown.set_certificate_ttl(ttl.count());
    }

    STEPPE_CO_TRY(const uint64_t index, co_await store_cluster_authority(core_, std::move(next)));
    core_.log.info("the cluster's authority was rotated");
    reply.mutable_meta()->set_index(index);
    co_return Outcome<>();
  }

  Done retire(const schema::ClusterChangeRequest& request, const Call&, schema::GenericReply& reply) {
    STEPPE_CO_TRY(enrollment::Authority authority, open_cluster_authority(core_));
    for (const StoredMember& member : present_members(core_.store.snapshot())) {
      const bool behind = member.row.generation() < authority.shown.generation();
      if (request.force() || !behind || member.row.expires() < core_.loop.wall().unix_ns) continue;
      co_return endpoint::bad_request(
          std::format("{} has not renewed its certificate yet: wait, or use -force if it is off", member.row.name()));
    }

    enrollment::retire_former_roots(authority.shown);
    STEPPE_CO_TRY(const uint64_t index, co_await store_cluster_authority(core_, std::move(authority)));
    reply.mutable_meta()->set_index(index);
    co_return Outcome<>();
  }

  Done set_addresses(const schema::ClusterAddressRequest& request, const Call&, schema::GenericReply& reply) {
    STEPPE_CO_TRY(const uint64_t index, co_await store_public_addresses(core_, request));
    reply.mutable_meta()->set_index(index);
    co_return Outcome<>();
  }

  Done create_token(const schema::JoinTokenRequest& request, const Call&, schema::JoinTokenReply& reply) {
    STEPPE_CO_TRY(reply, co_await create_join_token(core_, request));
    co_return Outcome<>();
  }

  Done list_tokens(const schema::EmptyRequest& request, const Call& call, schema::JoinTokenListReply& reply) {
    auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
      keys = {state::WatchKey::item(tables::kJoinTokens, "")};
      reply.clear_tokens();
      for (schema::JoinTokenRecord& token : join_tokens(snapshot)) *reply.add_tokens() = std::move(token);
      return std::max<uint64_t>(snapshot.item_index(tables::kJoinTokens), 1);
    };
    co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
  }

  Done revoke_token(const schema::ClusterChangeRequest& request, const Call&, schema::GenericReply& reply) {
    STEPPE_CO_TRY(const uint64_t index, co_await revoke_join_token(core_, request.id()));
    reply.mutable_meta()->set_index(index);
    co_return Outcome<>();
  }

  Done list_members(const schema::EmptyRequest& request, const Call& call, schema::ClusterMemberListReply& reply) {
    auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
      keys = {state::WatchKey::item(tables::kMembers, "")};
      reply.clear_members();
      for (StoredMember& member : present_members(snapshot))
        *reply.add_members() = with_hardware(snapshot, std::move(member.row));
      return std::max<uint64_t>(snapshot.item_index(tables::kMembers), 1);
    };
    co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
  }

  Done node_reports(const schema::CertificateReport& request, const Call&, schema::GenericReply&) {
    STEPPE_CO_TRY(const Uuid id, parse_id("node", request.node_id()));
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto node = snapshot.node(NodeId(id));
    if (!node || !node->proves(request.secret_id())) co_return endpoint::permission_denied();
    co_return co_await note_expiry(id.text(), request.expiry());
  }

  Done server_reports(const schema::CertificateReport& request, const Call&, schema::GenericReply&) {
    if (find_server(core_.servers, request.server_id()) == nullptr) co_return endpoint::not_found("server");
    co_return co_await note_expiry(request.server_id(), request.expiry());
  }

 private:
  Done note_expiry(std::string id, schema::CertificateExpiry expiry) {
    expiry.DiscardUnknownFields();
    const std::string value = expiry.expires() == 0 ? "" : expiry.SerializeAsString();
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto stored = snapshot.item(tables::kCertificateExpiries, id);
    if (value == (stored ? stored->value() : "")) co_return Outcome<>();

    ItemBatch batch;
    if (value.empty()) batch.erase(tables::kCertificateExpiries, id);
    else batch.put(tables::kCertificateExpiries, id, expiry);
    STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
    co_return Outcome<>();
  }

  Core& core_;
};

Done answer_lagging_server(Core& core, const schema::EnrollRequest& request, schema::EnrollGrant& reply) {
  STEPPE_CO_TRY(reply, renew_lagging_server(core, request));
  co_return Outcome<>();
}

template <Method M, class Handler>
void add_enrollment_method(Core& core, endpoint::Dispatcher& dispatcher, Handler handler) {
  dispatcher.add<M>(core.loop, [&core, handler, methods = EnrollmentEndpoint(core)](
                                   const auto& request, const Call& call, auto& reply) mutable {
    return led(core, methods, handler, request, call, reply);
  });
}

}  // namespace

void serve_enrollment(Core& core, endpoint::Dispatcher& dispatcher) {
  add_enrollment_method<Method::kClusterAuthority>(core, dispatcher, &EnrollmentEndpoint::authority);
  add_enrollment_method<Method::kClusterEnroll>(core, dispatcher, &EnrollmentEndpoint::enroll);
  add_enrollment_method<Method::kClusterAdopt>(core, dispatcher, &EnrollmentEndpoint::adopt);
  add_enrollment_method<Method::kClusterRotate>(core, dispatcher, &EnrollmentEndpoint::rotate);
  add_enrollment_method<Method::kClusterRetire>(core, dispatcher, &EnrollmentEndpoint::retire);
  add_enrollment_method<Method::kClusterSetAddresses>(core, dispatcher, &EnrollmentEndpoint::set_addresses);
  add_enrollment_method<Method::kClusterCreateToken>(core, dispatcher, &EnrollmentEndpoint::create_token);
  add_enrollment_method<Method::kClusterListTokens>(core, dispatcher, &EnrollmentEndpoint::list_tokens);
  add_enrollment_method<Method::kClusterRevokeToken>(core, dispatcher, &EnrollmentEndpoint::revoke_token);
  add_enrollment_method<Method::kClusterListMembers>(core, dispatcher, &EnrollmentEndpoint::list_members);
  add_enrollment_method<Method::kNodeReportCertificate>(core, dispatcher, &EnrollmentEndpoint::node_reports);
  add_enrollment_method<Method::kServerReportCertificate>(core, dispatcher, &EnrollmentEndpoint::server_reports);
  dispatcher.add<Method::kClusterRenewServer>(core.loop, [&core](const auto& request, const Call&, auto& reply) {
    return answer_lagging_server(core, request, reply);
  });
}

}  // namespace steppe::server
