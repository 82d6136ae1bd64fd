#include "agent/cluster/connections/hello.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>
#include <format>

#include "agent/cluster/connections/member_id.h"
#include "agent/schema/cluster.pb.h"
#include "init/base/bytes.h"

namespace steppe::connections {
namespace {

constexpr uint32_t kProtocol = 1;
constexpr size_t kLongestHello = 16 << 10;
constexpr std::string_view kProofLabel = "EXPORTER-steppe-hello";
constexpr size_t kProofBytes = 32;

enum class End : char { kDialled = 'd', kWasDialled = 'l' };

Result<std::string> proof_of(const tls::Link& link, const Secret& key, End end) {
  STEPPE_TRY(std::string text, link.export_key(kProofLabel, kProofBytes));
  text.push_back(static_cast<char>(end));  // one end's proof is none of the other's
  std::array<unsigned char, EVP_MAX_MD_SIZE> sum;
  unsigned size = 0;
  const std::string_view secret = key.reveal();
  if (HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
           reinterpret_cast<const unsigned char*>(text.data()), text.size(), sum.data(), &size) == nullptr) {
    return Error(Code::kIo, "HMAC failed");
  }
  return std::string(reinterpret_cast<const char*>(sum.data()), size);
}

Result<bool> proves(const tls::Link& link, const Secret& key, End end, std::string_view proof) {
  if (key.empty() || proof.empty()) return false;
  STEPPE_TRY(const std::string right, proof_of(link, key, end));
  return proof.size() == right.size() && CRYPTO_memcmp(proof.data(), right.data(), right.size()) == 0;
}

// One of `keys` that the other end has shown; empty: none.
Result<Secret> common_key(const tls::Link& link, const std::vector<Secret>& keys, End end, const schema::Hello& hello) {
  for (const Secret& key : keys) {
    STEPPE_TRY(const std::string right, proof_of(link, key, end));
    const auto is_right = [&](const std::string& proof) { return equal_in_constant_time(proof, right); };
    if (is_right(hello.proof()) || std::ranges::any_of(hello.more_proofs(), is_right)) return key;
  }
  return Secret();
}

// A client's word that it is the node it names, and a server's that it knows that node.
Result<> add_node_proofs(const tls::Link& link, const NodeKeys& keys, End end, schema::Hello& hello) {
  if (!keys.own.empty()) {
    STEPPE_TRY(*hello.mutable_node_proof(), proof_of(link, keys.own, end));
  }
  if (!keys.signature.empty()) {
    STEPPE_TRY(*hello.mutable_introduction_proof(), proof_of(link, keys.signature, end));
  }
  return {};
}

// Those of `keys` that the other end has shown; the rest is empty.
Result<NodeKeys> shown_keys(const tls::Link& link, NodeKeys keys, End end, const schema::Hello& hello) {
  STEPPE_TRY(const bool own, proves(link, keys.own, end, hello.node_proof()));
  STEPPE_TRY(const bool introduced, proves(link, keys.signature, end, hello.introduction_proof()));
  if (!own) keys.own = Secret();
  if (!introduced) keys.signature = Secret();
  return keys;
}

// Outside upgrade mode the handshake has refused every other certificate already.
bool by_certificate(const tls::PeerCertificate& certificate, const Trust& trust) {
  return trust.certificates.authority && (certificate.trusted || !trust.certificates.upgrade_mode);
}

bool any(const NodeKeys& keys) { return !keys.own.empty() || !keys.signature.empty(); }

Error not_introduced() {
  return {Code::kDenied,
          "this cluster takes only nodes that were introduced, and this one was not, or was purged since: `steppe node "
          "intro "
          "create` on a server makes a token; give it to the node's agent as NOMAD_CLIENT_INTRO_TOKEN"};
}

Error stranger(const std::string& name) {
  return {Code::kDenied,
          std::format(
              "{} does not prove that it is a server of the cluster that this node belongs to: someone may stand in "
              "between. If the cluster was made anew, give this agent a new token (`steppe node intro create`), or "
              "remove the file client/introduced below its data_dir",
              name)};
}

io::Task<Result<>> send_hello(tls::Link& link, const schema::Hello& hello, io::Deadline deadline) {
  std::string bytes(4, '\0');
  hello.AppendToString(&bytes);
  store_le(bytes.data(), static_cast<uint32_t>(bytes.size() - 4));
  co_return co_await link.write(as_bytes(bytes), std::move(deadline));
}

io::Task<Result<schema::Hello>> receive_hello(tls::Link& link, io::Deadline deadline) {
  std::array<char, 4> head;
  STEPPE_CO_TRY_VOID(co_await io::read_exactly(link, std::as_writable_bytes(std::span(head)), deadline));
  const auto size = load_le<uint32_t>(head.data());
  if (size > kLongestHello)
    co_return Error(Code::kInvalid, std::format("a greeting of {} bytes: at most {} are taken", size, kLongestHello));
  std::string bytes(size, '\0');
  STEPPE_CO_TRY_VOID(co_await io::read_exactly(link, std::as_writable_bytes(std::span(bytes)), deadline));
  schema::Hello hello;
  if (!hello.ParseFromString(bytes)) co_return Error(Code::kInvalid, "a greeting that does not decode");
  co_return hello;
}

schema::Hello hello_of(const Card& card) {
  schema::Hello hello;
  hello.set_protocol(kProtocol);
  hello.set_region(card.region);
  hello.set_name(card.name);
  hello.set_server_id(card.server_id);
  hello.set_cluster_id(card.cluster_id);
  hello.set_node_id(card.node_id);
  hello.set_pings_ms(static_cast<uint32_t>(card.pings / std::chrono::milliseconds(1)));
  hello.set_edge_pings_ms(static_cast<uint32_t>(card.edge_pings / std::chrono::milliseconds(1)));
  hello.set_clock_s(static_cast<uint32_t>(card.clock.unix_ns / 1'000'000'000));
  return hello;
}

Card card_of(const schema::Hello& hello) {
  Card card{hello.region(), hello.name(), hello.server_id(), hello.cluster_id(), hello.node_id()};
  card.pings = std::chrono::milliseconds(hello.pings_ms());
  card.clock = WallTime{int64_t{hello.clock_s()} * 1'000'000'000};
  if (hello.edge_pings_ms() != 0) {
    card.edge_pings = std::clamp<Duration>(std::chrono::milliseconds(hello.edge_pings_ms()), std::chrono::seconds(1),
                                           std::chrono::hours(1));
  }
  return card;
}

Result<Peer> meet(const tls::Link& link, const schema::Hello& hello, const Card& own, const Trust& trust, End end) {
  if (hello.protocol() == 0 || hello.protocol() > kProtocol) {
    return Error(Code::kUnsupported,
                 std::format("it speaks protocol {}, this agent {}: one of them needs another version",
                             hello.protocol(), kProtocol));
  }
  Peer peer{.card = card_of(hello), .purpose = static_cast<Purpose>(hello.purpose())};
  const bool self = !own.server_id.empty() && peer.card.server_id == own.server_id;
  if (self) return Error(Code::kExists, "that is this agent itself");
  if (peer.card.region != own.region && (own.server_id.empty() || peer.card.server_id.empty())) {
    return Error(Code::kDenied,
                 std::format("it is of region \"{}\", this agent of region \"{}\"", peer.card.region, own.region));
  }
  STEPPE_TRY(const Secret proved, common_key(link, trust.keys, end, hello));
  STEPPE_TRY(peer.role, judge(link.peer_certificate(), peer.card, own, trust, !proved.empty()));
  peer.certified = by_certificate(link.peer_certificate(), trust);
  peer.root_pin = link.peer_certificate().root_pin;
  if (peer.certified) peer.member_id = certified_member(link.peer_certificate().names);
  return peer;
}

}  // namespace

Secret node_key(const std::string& secret_id) {
  std::string sum(EVP_MAX_MD_SIZE, '\0');
  unsigned size = 0;
  const std::string text = "steppe node " + secret_id;
  (void)EVP_Digest(text.data(), text.size(), reinterpret_cast<unsigned char*>(sum.data()), &size, EVP_sha256(),
                   nullptr);
  sum.resize(size);
  return Secret(std::move(sum));
}

Result<endpoint::CertificateRole> judge(const tls::PeerCertificate& certificate, const Card& peer, const Card& own,
                                        const Trust& trust, bool proved) {
  using Role = endpoint::CertificateRole;
  const bool server = !peer.server_id.empty();
  const Role of_server = peer.region == own.region ? Role::kServer : Role::kOtherRegion;
  if (by_certificate(certificate, trust)) {
    if (!trust.certificates.role_names) return server ? of_server : Role::kClient;
    const auto has = [&](std::string_view role) {
      return std::ranges::contains(certificate.names, std::format("{}.{}.nomad", role, peer.region));
    };
    if (has("server")) return server ? of_server : Role::kClient;
    if (server)
      return Error(Code::kDenied,
                   std::format("a server's certificate has the name server.{}.nomad; this one has {}", peer.region,
                               certificate.names.empty() ? "none" : certificate.names.front()));
    if (has("client")) return Role::kClient;
    return Error(Code::kDenied,
                 std::format("a client's certificate has the name client.{}.nomad; this one has {}", peer.region,
                             certificate.names.empty() ? "none" : certificate.names.front()));
  }
  if (!server) return Role::kClient;
  if (trust.keys.empty() || proved) return of_server;
  return Error(Code::kDenied,
               "the servers of this cluster share a key, and the other one does not have it: set the same `encrypt` in "
               "the server block of each; after `operator gossip keyring use`, the new key");
}

io::Task<Result<Peer>> greet(tls::Link& link, const Card& own, Purpose purpose, const Trust& trust,
                             io::Deadline deadline) {
  schema::Hello hello = hello_of(own);
  hello.set_purpose(static_cast<schema::Hello::Purpose>(purpose));
  for (const Secret& key : trust.keys) {
    std::string& proof = hello.proof().empty() ? *hello.mutable_proof() : *hello.add_more_proofs();
    STEPPE_CO_TRY(proof, proof_of(link, key, End::kDialled));
  }
  hello.set_introduction(trust.node.introduction);
  STEPPE_CO_TRY_VOID(add_node_proofs(link, trust.node.keys, End::kDialled, hello));
  STEPPE_CO_TRY_VOID(co_await send_hello(link, hello, deadline));
  STEPPE_CO_TRY(const schema::Hello answer, co_await receive_hello(link, deadline));
  if (!answer.refusal().empty())
    co_return Error(Code::kDenied, std::format("{} refuses: {}", answer.name(), answer.refusal()));
  STEPPE_CO_TRY(Peer peer, meet(link, answer, own, trust, End::kWasDialled));
  STEPPE_CO_TRY(const NodeKeys known, shown_keys(link, trust.node.keys, End::kWasDialled, answer));
  peer.knows_node = any(known);
  peer.nodes_prove = answer.nodes_prove();
  peer.takes_doors = answer.takes_doors() && !hello.node_id().empty();
  const bool vouched = peer.certified || !trust.keys.empty();
  if (trust.node.insists && !vouched && !peer.knows_node) co_return stranger(answer.name());
  co_return peer;
}

io::Task<Result<Peer>> welcome(tls::Link& link, const Card& own, const Trust& trust, io::Deadline deadline) {
  STEPPE_CO_TRY(const schema::Hello hello, co_await receive_hello(link, deadline));
  Result<Peer> peer = meet(link, hello, own, trust, End::kDialled);
  schema::Hello answer = hello_of(own);
  answer.set_takes_doors(true);
  STEPPE_CO_TRY(const Secret key, common_key(link, trust.keys, End::kDialled, hello));
  if (peer.ok() && trust.rule.keys_of && peer->role == endpoint::CertificateRole::kClient) {
    const NodeKeys keys = trust.rule.keys_of(peer->card.node_id, hello.introduction());
    STEPPE_CO_TRY(const NodeKeys shown, shown_keys(link, keys, End::kDialled, hello));
    STEPPE_CO_TRY_VOID(add_node_proofs(link, shown, End::kWasDialled, answer));
    peer->knows_node = any(shown) || !key.empty() || peer->certified;
    peer->false_node = !keys.own.empty() && shown.own.empty();
    answer.set_nodes_prove(trust.rule.nodes_prove);
    if (trust.rule.nodes_prove && !peer->knows_node) peer = not_introduced();
  }
  if (peer.ok() && trust.admits) {
    if (const Result<> admitted = trust.admits(*peer); !admitted.ok()) peer = admitted.error();
  }
  if (!peer.ok() && peer.error().code() != Code::kExists) answer.set_refusal(peer.error().message());
  // Only to one that has shown the key itself: else anybody could collect proofs to guess at.
  if (peer.ok() && !key.empty()) {
    STEPPE_CO_TRY(*answer.mutable_proof(), proof_of(link, key, End::kWasDialled));
  }
  STEPPE_CO_TRY_VOID(co_await send_hello(link, answer, deadline));
  co_return peer;
}

}  // namespace steppe::connections
