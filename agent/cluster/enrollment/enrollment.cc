#include "agent/cluster/enrollment/enrollment.h"

#include <algorithm>
#include <filesystem>
#include <format>

#include "agent/cluster/enrollment/succession.h"
#include "agent/lib/cipher/cipher.h"
#include "agent/schema/codec.h"
#include "agent/tls/mutual.h"
#include "agent/tls/service_mesh.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/machine/join_token.h"
#include "init/sys/device/interfaces.h"
#include "init/sys/device/network_cards.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::enrollment {
namespace {

constexpr uint32_t kFileFormat = 1;

template <class From>
void add_new(google::protobuf::RepeatedPtrField<std::string>& into, const From& from) {
  for (const std::string& one : from) {
    if (into.size() < kMostNames && !std::ranges::contains(into, one)) *into.Add() = one;
  }
}

Result<> check_usable(const schema::Enrollment& enrollment) {
  const schema::EnrollGrant& grant = enrollment.grant();
  if (grant.issued() <= 0 || grant.expires() <= grant.issued()) return {Code::kInvalid, "it has no lifetime"};

  STEPPE_TRY_VOID(root_pin(grant.authority().certificate()));
  STEPPE_TRY_VOID(tls::Credentials::from_pem(grant.certificate(), enrollment.private_key(), ""));
  return {};
}

// A server that signs for itself does not decide them.
void keep_decisions(const schema::EnrollGrant& before, schema::EnrollGrant& grant) {
  grant.set_name(before.name());
  grant.set_edge(before.edge());
  grant.set_node_pool(before.node_pool());
  grant.set_role_assigned(before.role_assigned());
}

}  // namespace

Result<schema::Enrollment> parse_enrollment(std::string_view text) {
  schema::Enrollment enrollment;
  STEPPE_TRY_VOID(schema::read_json(text, &enrollment));
  if (enrollment.format() != kFileFormat)
    return {Code::kUnsupported, std::format("it has format {}, and this version reads 1", enrollment.format())};

  STEPPE_TRY_VOID(check_usable(enrollment));
  return enrollment;
}

Result<schema::Enrollment> read_enrollment(const std::string& data_dir) {
  const std::string path = std::format("{}/{}", data_dir, kFileName);
  STEPPE_TRY(const std::string text, io::read_path(path, Bytes::mib(1)));
  return parse_enrollment(text).wrap(path + " is unusable (`steppe cluster adopt` replaces it)");
}

Result<> write_enrollment(const std::string& data_dir, const schema::Enrollment& enrollment) {
  std::error_code failed;
  // Tasks of other users pass through it, whatever the umask is.
  if (std::filesystem::create_directories(data_dir, failed))
    std::filesystem::permissions(data_dir, std::filesystem::perms{0711}, failed);
  if (failed) return Error::from_errno(failed.value(), "mkdir " + data_dir);

  STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(data_dir));
  return directory.write(kFileName, as_bytes(schema::write_json(enrollment)), 0600, kernel::Beneath::Sync::kYes);
}

// In a network namespace, /sys may show the cards of the host, which all its namespaces have in common.
static std::vector<std::string> lasting_cards(const std::vector<device::Interface>& links) {
  constexpr size_t kMostCardsSent = 8;
  std::vector<device::NetworkCard> cards = device::network_cards();
  std::erase_if(cards, [&](const device::NetworkCard& card) {
    const auto link = std::ranges::find(links, card.name, &device::Interface::name);
    const std::string shown = kernel::read_host_file("/sys/class/net/" + card.name + "/address").value_or("");
    return card.origin == device::NetworkCard::Origin::kMadeUp || link == links.end() || link->hardware != trim(shown);
  });

  std::vector<std::string> addresses = device::identifying_addresses(cards);
  addresses.resize(std::min(addresses.size(), kMostCardsSent));
  return addresses;
}

Applicant this_host(std::string name, std::vector<std::string> configured) {
  Applicant who{.name = std::move(name), .required = std::move(configured)};
  who.required.insert(who.required.begin(), {"localhost", "127.0.0.1", "::1", who.name});

  const auto links = device::enumerate_with_routes().value_or(std::vector<device::Interface>());
  who.cards = lasting_cards(links);
  for (const device::Interface& card : links) {
    for (const device::InterfaceAddress& address : card.addresses) {
      const bool main = card.default_route && &address == card.addresses.data();
      if (!address.link_local) (main ? who.required : who.optional).push_back(address.text);
    }
  }

  const auto unfit = [](const std::string& one) { return !may_request(one) || one == "0.0.0.0" || one == "::"; };
  std::erase_if(who.required, unfit);
  std::erase_if(who.optional, unfit);
  who.required.resize(std::min<size_t>(who.required.size(), kMostNames));
  return who;
}

std::string new_member_secret(Rng& rng) { return hex(as_bytes(cipher::random_key(rng).reveal())); }

Result<Application> first_application(const Applicant& who, std::string_view role, std::string_view origin, Rng& rng) {
  schema::Enrollment blank;
  blank.set_format(kFileFormat);
  blank.set_origin(std::string(origin));
  blank.set_member_secret(who.member_secret.empty() ? new_member_secret(rng) : who.member_secret);
  blank.mutable_grant()->set_role(std::string(role));
  return renewal(who, std::move(blank));
}

Result<Application> renewal(const Applicant& who, schema::Enrollment current) {
  STEPPE_TRY(const tls::KeyPair keys, tls::make_key_pair());
  current.set_private_key(keys.private_key.reveal());

  schema::EnrollRequest request;
  request.set_member_secret(current.member_secret());
  request.set_voucher(current.grant().voucher());
  request.set_role(current.grant().role());
  request.set_name(who.name);
  request.set_node_pool(who.node_pool);
  request.set_hardware(who.hardware);
  request.mutable_cards()->Assign(who.cards.begin(), who.cards.end());
  request.set_unattended(who.unattended);
  request.set_follows_grants(true);
  request.set_generation(current.grant().authority().generation());
  request.set_public_key(keys.public_key);
  add_new(*request.mutable_names(), who.required);
  add_new(*request.mutable_names(), who.optional);
  return Application{std::move(request), std::move(current)};
}

Result<schema::Enrollment> accept_grant(Application application, schema::EnrollGrant grant) {
  schema::Enrollment& enrollment = application.enrollment;
  if (const schema::EnrollGrant& before = enrollment.grant(); before.has_authority()) {
    const schema::ClusterAuthority& offered = grant.authority();
    if (offered.id() != before.authority().id() || offered.generation() < before.authority().generation())
      return {Code::kUnavailable, "the servers have an older authority than this agent, or another one"};

    // It stands for `encrypt`: a changed one would override the keyring that the server has kept since.
    // A restored cluster has a key of its own.
    if (grant.role() == before.role() && !succeeds(offered, before.authority()))
      grant.set_gossip_key(before.gossip_key());
    if (grant.name().empty()) keep_decisions(before, grant);
    if (!grant.has_servers()) *grant.mutable_servers() = before.servers();
  }

  *enrollment.mutable_grant() = std::move(grant);
  STEPPE_TRY_VOID(check_usable(enrollment).wrap("the certificate from the servers"));
  return std::move(enrollment);
}

Result<schema::Enrollment> create_cluster(const Applicant& who, const NewCluster& cluster, Rng& rng, WallTime now) {
  STEPPE_TRY(const Authority authority, new_authority(cluster.certificate_ttl));
  return first_server(who, cluster, authority, rng, now);
}

Result<schema::Enrollment> first_server(const Applicant& who, const NewCluster& cluster, const Authority& authority,
                                        Rng& rng, WallTime now) {
  STEPPE_TRY(Application application, first_application(who, machine::kServerRole, kCreated, rng));
  application.enrollment.set_bootstrap_token(cluster.bootstrap_token.reveal());

  STEPPE_TRY(schema::EnrollGrant grant, issue(authority, application.request, cluster.region, now));
  grant.set_gossip_key(base64(as_bytes(cipher::random_key(rng).reveal())));
  return accept_grant(std::move(application), std::move(grant));
}

Result<schema::Enrollment> renew_alone(const Applicant& who, const schema::Enrollment& current, WallTime now) {
  const Authority authority{current.grant().authority(), Secret(current.grant().authority_key())};
  STEPPE_TRY(Application application, renewal(who, current));
  STEPPE_TRY(schema::EnrollGrant grant, issue(authority, application.request, current.grant().region(), now));
  keep_decisions(current.grant(), grant);
  grant.set_voucher(current.grant().voucher());
  return accept_grant(std::move(application), std::move(grant));
}

Urgency urgency_of(const schema::EnrollGrant& grant, const Applicant& who, WallTime now) {
  const int64_t life = grant.expires() - grant.issued();
  const int64_t age = now.unix_ns - grant.issued();
  const auto has = [&](const std::string& name) { return std::ranges::contains(grant.names(), name); };

  if (age >= life / 4 * 3 || age < -kBackdated.count() || !std::ranges::all_of(who.required, has))
    return Urgency::kOverdue;
  return age >= life / 2 ? Urgency::kDue : Urgency::kNone;
}

schema::ClusterServers known_servers(const schema::Enrollment& enrollment) {
  schema::ClusterServers servers = enrollment.grant().servers();
  add_new(*servers.mutable_http(), enrollment.grant().servers().public_http());
  add_new(*servers.mutable_http(), enrollment.first_servers().http());
  add_new(*servers.mutable_rpc(), enrollment.first_servers().rpc());
  return servers;
}

}  // namespace steppe::enrollment
