#include "agent/os/netboot/netboot_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/lib/cipher/cipher.h"
#include "agent/os/netboot/documents.h"
#include "agent/os/netboot/exchange.h"
#include "agent/os/netboot/machine_id.h"
#include "agent/os/netboot/rows.h"
#include "agent/os/rollout/rows.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/enrollment/join_tokens.h"
#include "agent/server/enrollment/stored_authority.h"
#include "agent/server/keyring/introduction.h"
#include "agent/server/keyring/keyring.h"
#include "agent/server/nodes/node_pool_endpoint.h"
#include "agent/state/tables/tables.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::netboot {
namespace {

using endpoint::bad_request;
using endpoint::Method;
using endpoint::Outcome;

constexpr int kMostNetworks = 32, kMostCards = 8;
constexpr size_t kLongestHardware = 80;

// All but the images.
Outcome<schema::NetbootSettings> settings_of(const schema::NetbootEnableRequest& request) {
  schema::NetbootSettings settings;
  if (request.images().empty()) return bad_request("no image is named: `steppe image list` shows those that there are");
  if (request.networks_size() > kMostNetworks) return bad_request(std::format("more than {} networks", kMostNetworks));
  for (const std::string& text : request.networks()) {
    const Result<kernel::IpPrefix> network = kernel::IpPrefix::parse(text);
    if (!network.ok() || network->address.size != 4 || !text.contains('/')) {
      return bad_request(std::format("network \"{}\": expected one of IPv4, as 10.0.0.0/24", text.substr(0, 64)));
    }
    settings.add_networks(network->text());
  }
  if (request.port() < 0 || request.port() > UINT16_MAX) return bad_request("the port is not one of 1 to 65535");
  settings.set_port(request.port() == 0 ? kDefaultPort : request.port());
  settings.set_unknown(request.unknown().empty() ? std::string(kUnknownWait) : request.unknown());
  if (settings.unknown() != kUnknownWait && settings.unknown() != kUnknownRefused) {
    return bad_request(R"(unknown machines either "wait" for approval, or the cluster is to "refuse" them)");
  }
  if (!request.identity().name().empty()) return bad_request("a name is for one machine, not for all");
  STEPPE_TRY_VOID(check_identity(request.identity()));
  STEPPE_TRY_VOID(server::check_member_pool(request.identity().node_pool()));
  *settings.mutable_identity() = request.identity();
  if (!request.config().empty()) STEPPE_TRY_VOID(check_shared_config(request.config()));
  return settings;
}

// The rows of the settings go; what is put behind them in the same command stays.
server::ItemBatch without_settings(const state::Snapshot& snapshot) {
  server::ItemBatch batch;
  snapshot.each_item(tables::kOfferedImages, {}, state::Order::kForward, [&](const state::ItemView& row) {
    batch.erase(tables::kOfferedImages, row.id());
    return true;
  });
  snapshot.each_item(tables::kNetbootPins, {}, state::Order::kForward, [&](const state::ItemView& row) {
    // Further pins do not count once their images are not offered.
    batch.erase(tables::kNetbootPins, row.id());
    return batch.size() < rollout::kWritesOfAnEntry;
  });
  batch.erase(tables::kNetbootSettings, kSettingsId);
  batch.erase(tables::kNetbootSecrets, kConfigId);
  return batch;
}

// Hardware addresses first, as the machine has ordered them.
Outcome<std::vector<std::string>> ids_of(const schema::NetbootAsk& ask) {
  if (ask.macs().empty() || ask.macs_size() > kMostCards || ask.public_key().size() != kPublicKeyBytes) {
    return bad_request(std::format("expected 1 to {} hardware addresses and a public key of X25519", kMostCards));
  }
  std::vector<std::string> ids;
  for (const std::string& mac : ask.macs()) {
    STEPPE_TRY(std::string id, machine_id("mac-" + mac));
    ids.push_back(std::move(id));
  }
  if (Result<std::string> id = machine_id("uuid-" + ask.uuid()); id.ok()) ids.push_back(*std::move(id));
  return ids;
}

// Returns the ids of the cards that tell the machine from others. An older image does not say which they are.
std::vector<std::string> naming_ids(const schema::NetbootAsk& ask, const std::vector<std::string>& ids) {
  const bool says = ask.naming_macs() > 0 && ask.naming_macs() <= ask.macs_size();
  return {ids.begin(), ids.begin() + (says ? ask.naming_macs() : ask.macs_size())};
}

// `name` is a node's id or a MAC address.
Outcome<InstalledMachine> installed_machine_named(const state::Snapshot& snapshot, const std::string& name) {
  std::optional<InstalledMachine> found = installed_node(snapshot, name);
  if (!found) found = installed_by_cards(snapshot, {machine_id(name).value_or("")});
  if (found) return *std::move(found);

  return endpoint::Failure(404, Code::kNotFound,
                           std::format("\"{}\" is no installed machine, so the servers do not leave it to its disk: "
                                       "`steppe netboot machines` lists those that they do",
                                       name.substr(0, 64)));
}

// As a machine calls itself that nobody has named.
std::string name_by_cards(const std::vector<std::string>& ids) {
  std::string digits = std::ranges::min(ids).substr(4);
  std::erase(digits, '-');
  return "steppe-" + digits;
}

schema::NetbootAnswer answer_of(std::string_view status, std::string reason) {
  schema::NetbootAnswer answer;
  answer.set_status(std::string(status));
  answer.set_reason(std::move(reason));
  return answer;
}

}  // namespace

Outcome<Secret> NetbootEndpoint::secret(std::string_view id) {
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto row = snapshot.item(tables::kNetbootSecrets, id);
  if (!row) return Secret();
  STEPPE_TRY(server::Keyring::Opened opened, core_.keyring->open_item(tables::kNetbootSecrets, *row));
  return std::move(opened.secret);
}

io::Task<Outcome<>> NetbootEndpoint::status(const schema::EmptyRequest&, const Call&,
                                            schema::NetbootStatusReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  server::set_meta(core_, snapshot.item_index(tables::kNetbootSettings), reply.mutable_meta());
  reply.set_has_key(snapshot.item(tables::kNetbootSecrets, kKeyId).has_value());
  reply.set_has_config(snapshot.item(tables::kNetbootSecrets, kConfigId).has_value());
  reply.set_server(core_.settings.name);
  const std::optional<schema::NetbootSettings> settings = stored_settings(snapshot);
  if (!settings) co_return Outcome<>();
  *reply.mutable_settings() = *settings;
  for (const schema::NetbootImage& image : settings->images()) {
    const bool here = co_await files_.has(image.digest());
    if (!snapshot.item(tables::kImages, image.digest())) {
      reply.add_warnings(std::format("image {} is not published any more: publish it again", image.version()));
    } else if (!here) {
      reply.add_warnings(
          std::format("this server has no copy of image {} yet; after a restore, publish it again", image.version()));
    }
    if (const std::string later = version_superseding(snapshot, image); !later.empty()) {
      reply.add_warnings(
          std::format("new machines get {}, although {} is rolled out: name that in `steppe netboot enable`, or in the "
                      "cluster's folder",
                      image.version(), later));
    }
  }
  describe_(reply);
  if (core_.settings.introduction.enforcement != server::Introduction::Enforcement::kStrict) {
    reply.add_warnings(
        "the servers take any node that reaches them, admitted or not: client_introduction { enforcement = "
        "\"strict\" } in their server block ends that");
  }
  co_return Outcome<>();
}

io::Task<Outcome<schema::NetbootImage>> NetbootEndpoint::image_to_offer(std::string name) {
  STEPPE_CO_TRY(const schema::Image published, rollout::find_image(core_.store.snapshot(), name));
  schema::NetbootImage image;
  image.set_digest(published.digest());
  image.set_version(published.version());
  image.set_arch(published.arch());
  image.set_size(published.size());
  STEPPE_CO_TRY(*image.mutable_arguments(), co_await files_.arguments_of(image));
  co_return image;
}

io::Task<Outcome<>> NetbootEndpoint::enable(const schema::NetbootEnableRequest& request, const Call& call,
                                            schema::GenericReply& reply) {
  STEPPE_CO_TRY(schema::NetbootSettings settings, settings_of(request));
  for (const std::string& name : request.images()) {
    STEPPE_CO_TRY(schema::NetbootImage image, co_await image_to_offer(name));
    if (offered_image(settings, image.arch()) != nullptr) {
      co_return bad_request(std::format("two images are for {}: name one for each processor", image.arch()));
    }
    *settings.add_images() = std::move(image);
  }
  STEPPE_CO_TRY_VOID(co_await server::make_pool(core_, settings.identity().node_pool()));

  server::ItemBatch batch = without_settings(core_.store.snapshot());
  batch.put(tables::kNetbootSettings, kSettingsId, settings);
  for (const schema::NetbootImage& image : settings.images()) batch.put(tables::kOfferedImages, image.digest(), {});
  if (!request.config().empty()) {
    STEPPE_CO_TRY(schema::ItemWrite sealed_row,
                  core_.keyring->seal_item(tables::kNetbootSecrets, kConfigId, {}, request.config()));
    batch.add(std::move(sealed_row));
  }
  STEPPE_CO_TRY_VOID(co_await batch.commit(core_, *reply.mutable_meta()));
  core_.log.info("network boot is on", {{"version", settings.images(0).version()}, {"by", call.identity().name()}});
  co_return Outcome<>();
}

io::Task<Outcome<>> NetbootEndpoint::disable(const Change&, const Call& call, schema::GenericReply& reply) {
  STEPPE_CO_TRY_VOID(co_await without_settings(core_.store.snapshot()).commit(core_, *reply.mutable_meta()));
  core_.log.info("network boot is off", {{"by", call.identity().name()}});
  co_return Outcome<>();
}

io::Task<Outcome<>> NetbootEndpoint::create_key(const Change&, const Call&, schema::NetbootKeyReply& reply) {
  reply.set_key(hex(as_bytes(cipher::random_key(core_.rng, 20).reveal())));
  STEPPE_CO_TRY(schema::ItemWrite sealed_row,
                core_.keyring->seal_item(tables::kNetbootSecrets, kKeyId, {}, reply.key()));
  co_return co_await server::ItemBatch().add(std::move(sealed_row)).commit(core_, *reply.mutable_meta());
}

io::Task<Outcome<>> NetbootEndpoint::remove_key(const Change&, const Call&, schema::GenericReply& reply) {
  co_return co_await server::ItemBatch().erase(tables::kNetbootSecrets, kKeyId).commit(core_, *reply.mutable_meta());
}

io::Task<Outcome<>> NetbootEndpoint::list(const schema::EmptyRequest&, const Call&, schema::NetbootListReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  server::set_meta(core_, snapshot.item_index(tables::kNetbootRules), reply.mutable_meta());
  const schema::NetbootSettings settings = stored_settings(snapshot).value_or(schema::NetbootSettings());
  for (WaitingRoom::Machine& machine : waiting_.find("", core_.loop.now())) {
    const std::vector<std::string> ids(machine.shown.ids().begin(), machine.shown.ids().end());
    const std::optional<schema::NetbootRule> rule = rule_for(snapshot, ids, machine.public_key);
    const bool is_denied = rule && rule->verdict() == kDenied;
    if (!is_denied && !rule_admits(snapshot, settings, ids, machine.public_key))
      *reply.add_waiting() = std::move(machine.shown);
  }
  for (schema::NetbootRule& rule : stored_rules(snapshot)) *reply.add_rules() = std::move(rule);
  for (InstalledMachine& machine : installed_machines(snapshot)) *reply.add_installed() = std::move(machine.shown);
  co_return Outcome<>();
}

Outcome<WaitingRoom::Machine> NetbootEndpoint::waiting_machine(const std::string& name) {
  if (name.empty()) return bad_request("no machine is named");
  std::vector<WaitingRoom::Machine> found = waiting_.find(machine_id(name).value_or(name), core_.loop.now());
  if (found.size() == 1) return std::move(found.front());
  if (found.empty()) {
    return endpoint::Failure(
        404, Code::kNotFound,
        std::format("no machine \"{}\" waits: `steppe netboot machines` lists those that do", name.substr(0, 64)));
  }
  return bad_request(
      std::format("{} machines that wait say they are {}: name one by the code on its console", found.size(), name));
}

io::Task<Outcome<>> NetbootEndpoint::decide(schema::NetbootRule rule, const Call& call,
                                            schema::NetbootRuleReply& reply) {
  STEPPE_CO_TRY_VOID(check_identity(rule.identity()));
  const state::Snapshot snapshot = core_.store.snapshot();
  server::ItemBatch batch;

  // Its node would be one of two with that name.
  for (const schema::NetbootRule& other :
       rule.identity().name().empty() ? std::vector<schema::NetbootRule>() : stored_rules(snapshot)) {
    if (other.id() == rule.id() || other.identity().name() != rule.identity().name()) continue;
    if (holds_its_name(snapshot, other, core_.loop.wall()))
      co_return bad_request(std::format("{0} has that name: `steppe netboot forget {0}` frees it", other.id()));
    batch.erase(tables::kNetbootRules, other.id());
  }

  rule.set_modify_time(core_.loop.wall().unix_ns);
  batch.put(tables::kNetbootRules, rule.id(), rule);
  STEPPE_CO_TRY_VOID(co_await batch.commit(core_, *reply.mutable_meta()));
  core_.log.info(
      "a machine is decided on",
      {{"machine", rule.id()}, {"verdict", rule.verdict()}, {"server", rule.server()}, {"by", call.identity().name()}});
  *reply.mutable_rule() = std::move(rule);
  co_return Outcome<>();
}

io::Task<Outcome<>> NetbootEndpoint::allow(const Change& request, const Call& call, schema::NetbootRuleReply& reply) {
  if (request.server() || request.once()) {
    co_return bad_request("anybody can say an address: one start, or a server, is approved by the code on its console");
  }
  schema::NetbootRule rule;
  STEPPE_CO_TRY(*rule.mutable_id(), machine_id(request.machine()));
  rule.set_verdict(std::string(kAllowed));
  *rule.mutable_identity() = request.identity();
  co_return co_await decide(std::move(rule), call, reply);
}

io::Task<Outcome<>> NetbootEndpoint::approve(const Change& request, const Call& call, schema::NetbootRuleReply& reply) {
  if (request.server() && machine_id(request.machine()).ok()) {
    co_return bad_request("anybody can say an address: a server is approved by the code on its console");
  }
  STEPPE_CO_TRY(const WaitingRoom::Machine machine, waiting_machine(request.machine()));
  const state::Snapshot snapshot = core_.store.snapshot();

  // A machine that is listed, and waits all the same, keeps its entry.
  const std::vector<std::string> ids(machine.shown.ids().begin(), machine.shown.ids().end());
  std::optional<schema::NetbootRule> listed = rule_for(snapshot, ids);
  if (listed && listed->verdict() != kAllowed) listed.reset();
  schema::NetbootRule rule = listed.value_or(schema::NetbootRule());
  if (!listed) rule.set_id(machine_id(request.machine()).value_or(ids.front()));
  rule.mutable_identity()->MergeFrom(request.identity());

  // A machine that installs itself never asks again. A server that came back as a client by the list would leave the
  // quorum a voter short, and nobody would be asked.
  const schema::NetbootSettings settings = stored_settings(snapshot).value_or(schema::NetbootSettings());
  const schema::NetbootIdentity identity = identity_for(settings, rule);
  const bool installs_itself = !listed && installation_for(snapshot, identity).has_value();
  const bool is_once = request.once() || request.server();
  rule.set_verdict(std::string(is_once || installs_itself ? kApproved : kAllowed));
  if (installs_itself && !is_once)
    rule.set_name_if_diskless(identity.name().empty() ? machine.default_name : identity.name());
  // A machine's reports have no UUID.
  if (!listed && rule.verdict() == kApproved && rule.id().starts_with("uuid-")) rule.set_id(ids.front());
  rule.set_approved_key(machine.public_key);
  rule.set_server(request.server());
  co_return co_await decide(std::move(rule), call, reply);
}

io::Task<Outcome<>> NetbootEndpoint::deny(const Change& request, const Call& call, schema::NetbootRuleReply& reply) {
  schema::NetbootRule rule;
  rule.set_id(machine_id(request.machine()).value_or(""));
  if (rule.id().empty()) {
    STEPPE_CO_TRY(const WaitingRoom::Machine machine, waiting_machine(request.machine()));
    rule.set_id(machine.shown.ids(0));
  }
  rule.set_verdict(std::string(kDenied));
  co_return co_await decide(std::move(rule), call, reply);
}

io::Task<Outcome<>> NetbootEndpoint::forget(const Change& request, const Call&, schema::GenericReply& reply) {
  STEPPE_CO_TRY(const std::string id, machine_id(request.machine()));
  if (!core_.store.snapshot().item(tables::kNetbootRules, id)) co_return endpoint::not_found("machine");
  co_return co_await server::ItemBatch().erase(tables::kNetbootRules, id).commit(core_, *reply.mutable_meta());
}

io::Task<Outcome<>> NetbootEndpoint::offer(const Change& request, const Call& call, schema::GenericReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  if (!stored_settings(snapshot)) co_return bad_request("network boot is off: `steppe netboot enable` turns it on");
  STEPPE_CO_TRY(const InstalledMachine machine, installed_machine_named(snapshot, request.machine()));

  server::ItemBatch batch;
  batch.put(tables::kNetbootOffers, machine.shown.node_id(), machine.boot_id);
  STEPPE_CO_TRY_VOID(co_await batch.commit(core_, *reply.mutable_meta()));
  core_.log.info("a machine is offered the network", {{"node", machine.shown.name()}, {"by", call.identity().name()}});
  co_return Outcome<>();
}

io::Task<Outcome<>> NetbootEndpoint::withdraw(const Change& request, const Call&, schema::GenericReply& reply) {
  STEPPE_CO_TRY(const InstalledMachine machine, installed_machine_named(core_.store.snapshot(), request.machine()));

  server::ItemBatch batch;
  batch.erase(tables::kNetbootOffers, machine.shown.node_id());
  co_return co_await batch.commit(core_, *reply.mutable_meta());
}

Outcome<schema::NetbootAnswer> NetbootEndpoint::let_wait(const schema::NetbootAskRequest& request,
                                                         const std::vector<std::string>& ids) {
  WaitingRoom::Machine machine{.public_key = request.ask().public_key(),
                               .default_name = name_by_cards(naming_ids(request.ask(), ids)),
                               .asked = core_.loop.now()};
  STEPPE_TRY(const std::string code, code_of(machine.public_key));
  std::string hardware = request.ask().hardware().substr(0, kLongestHardware);
  std::ranges::replace_if(hardware, [](unsigned char c) { return c < 0x20 || c >= 0x7f; }, '?');
  machine.shown.set_code(code);
  machine.shown.mutable_ids()->Assign(ids.begin(), ids.end());
  machine.shown.set_hardware(std::move(hardware));
  machine.shown.set_address(request.address());
  machine.shown.set_since(core_.loop.wall().unix_ns);
  const WaitingRoom::Entered entered = waiting_.enter(std::move(machine));
  if (entered == WaitingRoom::Entered::kFull) return endpoint::too_many("too many machines wait for approval");
  if (entered == WaitingRoom::Entered::kNew) {
    core_.log.info("a machine waits for approval", {{"machine", ids[0]}, {"address", request.address()}});
  }
  return answer_of(kWaiting, "");
}

io::Task<Outcome<std::string>> NetbootEndpoint::document_for(const schema::NetbootIdentity& identity, bool as_server,
                                                             std::string ttl) {
  machine::Join join;
  for (const server::ServerInfo& one : core_.servers) join.servers.push_back(one.rpc_address);
  if (join.servers.empty()) join.servers.push_back(core_.settings.rpc_address);
  if (as_server && server_target_ % 2 == 1) join.server_target = static_cast<int64_t>(server_target_);

  if (server::cluster_authority(core_.store.snapshot())) {
    schema::JoinTokenRequest wanted;
    wanted.set_role(as_server ? "server" : "client");
    wanted.set_ttl(ttl);
    wanted.set_max_uses(1);
    wanted.set_description("network boot");
    wanted.set_name(identity.name());
    wanted.set_node_pool(identity.node_pool());
    STEPPE_CO_TRY(const schema::JoinTokenReply made, co_await server::create_join_token(core_, wanted));
    join.token = made.token();
  } else if (as_server) {
    const std::vector<Secret>& keys = core_.shared_keys.keys();
    if (!keys.empty()) join.key = base64(as_bytes(keys.front().reveal()));
  } else {
    STEPPE_CO_TRY(join.token, server::introduction_token(core_, identity.name(), identity.node_pool(), {}));
  }
  co_return machine_document({.hostname = identity.name(),
                              .region = core_.settings.region,
                              .datacenter = identity.datacenter(),
                              .node_class = identity.node_class(),
                              .node_pool = identity.node_pool()},
                             join);
}

io::Task<Outcome<>> NetbootEndpoint::add_installation(const schema::NetbootIdentity& identity, bool as_server,
                                                      schema::NetbootDocuments& documents) {
  const std::optional<Installation> wanted = installation_for(core_.store.snapshot(), identity);
  const std::optional<schema::NetbootSettings> settings = stored_settings(core_.store.snapshot());
  if (!wanted || !settings) co_return Outcome<>();

  *documents.mutable_install() = wanted->disk;
  *documents.mutable_images() = settings->images();

  // An installed machine does not ask again, so its token has to outlast a power cut.
  STEPPE_CO_TRY(*documents.mutable_installed(), co_await document_for(identity, as_server, "72h"));
  // Without this block it would fetch all extensions before its profile arrives.
  if (wanted->chooses_extensions) *documents.mutable_installed() += "extensions {\n  use = []\n}\n";
  co_return Outcome<>();
}

io::Task<Outcome<>> NetbootEndpoint::ask(const schema::NetbootAskRequest& request, const Call&,
                                         schema::NetbootAnswer& reply) {
  const schema::NetbootAsk& ask = request.ask();
  STEPPE_CO_TRY(const std::vector<std::string> ids, ids_of(ask));
  const state::Snapshot snapshot = core_.store.snapshot();
  const std::optional<schema::NetbootSettings> settings = stored_settings(snapshot);
  const auto refuse = [&](std::string why) {
    reply = answer_of(kRefused, std::move(why));
    return Outcome<>();
  };
  if (!settings) co_return refuse("network boot is off");
  Secret key;
  if (!ask.proof().empty()) {
    STEPPE_CO_TRY(key, secret(kKeyId));
    STEPPE_CO_TRY(const std::string proof, proof_of(ask, key));
    if (key.empty() || !equal_in_constant_time(proof, ask.proof())) {
      co_return refuse("steppe.netboot_key is not this cluster's key");
    }
  }
  const std::optional<schema::NetbootRule> rule = rule_for(snapshot, ids, ask.public_key());
  const std::vector<std::string> naming = naming_ids(ask, ids);
  const std::optional<InstalledMachine> installed = installed_by_cards(snapshot, naming);
  if (installed && disk_waits_.holds_back(installed->shown.node_id(), ask.public_key(), core_.loop.now()))
    co_return refuse("this machine is installed, so its disk gets 3 minutes to appear");

  const bool is_denied = rule && rule->verdict() == kDenied;
  if (is_denied || (key.empty() && !rule_admits(snapshot, *settings, ids, ask.public_key()))) {
    if (std::string why = refusal_to_admit(snapshot, *settings, ids); !why.empty()) co_return refuse(std::move(why));
    STEPPE_CO_TRY(reply, let_wait(request, ids));
    co_return Outcome<>();
  }
  const bool approved = rule && rule->approved_key() == ask.public_key(), as_server = approved && rule->server();
  schema::NetbootIdentity identity = identity_for(*settings, rule);
  if (identity.name().empty()) identity.set_name(name_by_cards(naming));
  // A token without a pool would let it choose one that has secrets.
  if (!approved && key.empty()) identity.set_node_pool(pool_of(identity));
  schema::NetbootDocuments documents;
  STEPPE_CO_TRY(*documents.mutable_machine(), co_await document_for(identity, as_server, "15m"));
  STEPPE_CO_TRY_VOID(co_await add_installation(identity, as_server, documents));
  STEPPE_CO_TRY(const Secret shared, secret(kConfigId));
  documents.set_shared(shared.reveal());
  STEPPE_CO_TRY(reply, seal_documents(documents, ask.public_key(), key, core_.rng));
  waiting_.leave(ask.public_key());
  const char* by = rule ? "the list" : "the key";
  core_.log.info("a machine is admitted", {{"name", identity.name()},
                                           {"address", request.address()},
                                           {"by", approved ? "approval" : by},
                                           {"server", as_server}});
  co_return Outcome<>();
}

void NetbootEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const server::LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kNetbootStatus>(&NetbootEndpoint::status);
  methods.add<Method::kNetbootEnable>(&NetbootEndpoint::enable);
  methods.add<Method::kNetbootDisable>(&NetbootEndpoint::disable);
  methods.add<Method::kNetbootCreateKey>(&NetbootEndpoint::create_key);
  methods.add<Method::kNetbootRemoveKey>(&NetbootEndpoint::remove_key);
  methods.add<Method::kNetbootList>(&NetbootEndpoint::list);
  methods.add<Method::kNetbootAllow>(&NetbootEndpoint::allow);
  methods.add<Method::kNetbootApprove>(&NetbootEndpoint::approve);
  methods.add<Method::kNetbootDeny>(&NetbootEndpoint::deny);
  methods.add<Method::kNetbootForget>(&NetbootEndpoint::forget);
  methods.add<Method::kNetbootOffer>(&NetbootEndpoint::offer);
  methods.add<Method::kNetbootWithdraw>(&NetbootEndpoint::withdraw);
  methods.add<Method::kNetbootAsk>(&NetbootEndpoint::ask);
}

}  // namespace steppe::netboot
