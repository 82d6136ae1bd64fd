#include "init/machine/nocloud/network_config.h"

#include <yaml.h>

#include <algorithm>
#include <bit>
#include <format>
#include <memory>
#include <utility>

#include "init/base/text.h"
#include "init/machine/machine_config.h"

namespace steppe::nocloud {
namespace {

using machine::hcl_text;
using Texts = std::vector<std::string>;

constexpr size_t kLargestNetworkConfig = 16 << 10;
constexpr size_t kMostYamlVisits = 20'000;  // aliases let a small text stand for a large tree

struct YamlDocument {
  yaml_document_t tree{};
  size_t visits = 0;
  ~YamlDocument() { yaml_document_delete(&tree); }
};

// A node, or none: whatever is missing or of another kind reads as empty.
class Yaml {
 public:
  Yaml(YamlDocument& document, int index)
      : document_(&document),
        node_(++document.visits > kMostYamlVisits ? nullptr : yaml_document_get_node(&document.tree, index)) {}

  explicit operator bool() const { return node_ != nullptr; }

  std::string text() const {
    if (!is(YAML_SCALAR_NODE)) return "";
    return {reinterpret_cast<const char*>(node_->data.scalar.value), std::min<size_t>(node_->data.scalar.length, 256)};
  }
  bool flag() const { return lower(text()) == "true" || lower(text()) == "yes"; }

  // A scalar is a list of itself.
  std::vector<Yaml> items() const {
    if (is(YAML_SCALAR_NODE)) return {*this};
    std::vector<Yaml> out;
    if (!is(YAML_SEQUENCE_NODE)) return out;
    for (const int index : std::span(node_->data.sequence.items.start, node_->data.sequence.items.top))
      out.emplace_back(*document_, index);
    return out;
  }

  std::map<std::string, Yaml> entries() const {
    std::map<std::string, Yaml> out;
    if (!is(YAML_MAPPING_NODE) || document_->visits > kMostYamlVisits) return out;
    for (const yaml_node_pair_t& pair : std::span(node_->data.mapping.pairs.start, node_->data.mapping.pairs.top))
      out.emplace(Yaml(*document_, pair.key).text(), Yaml(*document_, pair.value));
    return out;
  }

  Yaml operator[](const std::string& key) const {
    const auto all = entries();
    return all.contains(key) ? all.at(key) : Yaml(*document_, 0);
  }

 private:
  bool is(yaml_node_type_t type) const { return node_ != nullptr && node_->type == type; }

  YamlDocument* document_;
  const yaml_node_t* node_;
};

struct CloudCard {
  std::string name, mac, mtu;
  bool dhcp = false;
  Texts addresses = {};
  std::map<std::string, std::string> routes = {};  // destination -> gateway
  std::string id = {};  // by which bonds and VLANs refer to it
  enum class Kind : uint8_t { kCard, kBond, kVlan } kind = Kind::kCard;
  Texts below = {};  // the ids of a bond's members, or of a VLAN's parent
  std::string vlan_id = {};
  std::map<std::string, std::string> bond_options = {};  // by cloud-init's names, without "bond-"

  void add_route(const std::string& to, const std::string& gateway) {
    if (to != "default") routes[to] = gateway;
    else if (!gateway.empty()) routes[gateway.contains(':') ? "::/0" : "0.0.0.0/0"] = gateway;
  }
};

struct CloudNetwork {
  std::vector<CloudCard> cards;
  Texts dns, search;
};

void add_texts(const Yaml& list, Texts& into) {
  for (const Yaml& item : list.items()) {
    if (!item.text().empty() && !std::ranges::contains(into, item.text())) into.push_back(item.text());
  }
}

// `netmask` is "255.255.255.0" or "24".
std::string with_prefix(const std::string& address, const std::string& netmask) {
  if (address.contains('/') || netmask.empty()) return address;
  const Result<kernel::IpAddress> mask = kernel::IpAddress::parse(netmask);
  if (!mask.ok()) return std::format("{}/{}", address, netmask);

  int bits = 0;
  for (const uint8_t byte : mask->bytes) bits += std::popcount(byte);
  return std::format("{}/{}", address, bits);
}

Error not_translated(std::string_view what) {
  return {Code::kUnsupported, std::format("\"{}\" is not taken from it: describe this network in steppe.hcl", what)};
}

void read_bond_options(const Yaml& options, CloudCard& card) {
  card.kind = CloudCard::Kind::kBond;
  for (const auto& [written, value] : options.entries()) {
    std::string key = written;
    std::ranges::replace(key, '_', '-');
    card.bond_options[key.starts_with("bond-") ? key.substr(5) : key] = value.text();
  }
}

void read_subnet(const Yaml& subnet, CloudCard& card, CloudNetwork& network) {
  const std::string type = subnet["type"].text();
  card.dhcp = card.dhcp || type.starts_with("dhcp") || type.starts_with("ipv6_");
  if (type.starts_with("static"))
    card.addresses.push_back(with_prefix(subnet["address"].text(), subnet["netmask"].text()));

  card.add_route("default", subnet["gateway"].text());
  for (const Yaml& route : subnet["routes"].items()) {
    const Yaml to = route["destination"] ? route["destination"] : route["network"];
    card.add_route(with_prefix(to.text(), route["netmask"].text()), route["gateway"].text());
  }

  add_texts(subnet["dns_nameservers"], network.dns);
  add_texts(subnet["dns_search"], network.search);
}

Result<CloudNetwork> read_version_1(const Yaml& top) {
  CloudNetwork network;
  for (const Yaml& entry : top["config"].items()) {
    const std::string type = entry["type"].text();
    if (type == "nameserver") {
      add_texts(entry["address"], network.dns);
      add_texts(entry["search"], network.search);
      continue;
    }
    if (type != "physical" && type != "bond" && type != "vlan") return not_translated(type);

    CloudCard card{entry["name"].text(), entry["mac_address"].text(), entry["mtu"].text()};
    card.id = card.name;
    if (type == "bond") read_bond_options(entry["params"], card);
    if (type == "vlan") card.kind = CloudCard::Kind::kVlan;
    card.vlan_id = entry["vlan_id"].text();
    add_texts(entry[type == "bond" ? "bond_interfaces" : "vlan_link"], card.below);
    for (const Yaml& subnet : entry["subnets"].items()) read_subnet(subnet, card, network);
    network.cards.push_back(std::move(card));
  }
  return network;
}

CloudCard read_version_2_link(const std::string& id, const Yaml& entry, CloudNetwork& network) {
  const Yaml match = entry["match"];
  CloudCard card{match["name"] ? match["name"].text() : id, match["macaddress"].text(), entry["mtu"].text(),
                 entry["dhcp4"].flag() || entry["dhcp6"].flag()};
  card.id = id;
  add_texts(entry["addresses"], card.addresses);
  for (const char* key : {"gateway4", "gateway6"}) card.add_route("default", entry[key].text());
  for (const Yaml& route : entry["routes"].items()) card.add_route(route["to"].text(), route["via"].text());

  add_texts(entry["nameservers"]["addresses"], network.dns);
  add_texts(entry["nameservers"]["search"], network.search);
  return card;
}

Result<CloudNetwork> read_version_2(const Yaml& top) {
  for (const char* kind : {"bridges", "wifis"}) {
    if (top[kind]) return not_translated(kind);
  }

  CloudNetwork network;
  for (const auto& [id, entry] : top["ethernets"].entries())
    network.cards.push_back(read_version_2_link(id, entry, network));

  for (const auto& [id, entry] : top["bonds"].entries()) {
    CloudCard& bond = network.cards.emplace_back(read_version_2_link(id, entry, network));
    read_bond_options(entry["parameters"], bond);
    add_texts(entry["interfaces"], bond.below);
  }

  for (const auto& [id, entry] : top["vlans"].entries()) {
    CloudCard& vlan = network.cards.emplace_back(read_version_2_link(id, entry, network));
    vlan.kind = CloudCard::Kind::kVlan;
    vlan.vlan_id = entry["id"].text();
    add_texts(entry["link"], vlan.below);
  }
  return network;
}

std::string hcl_list(Texts texts) {
  for (std::string& text : texts) text = hcl_text(text);
  return "[" + join(texts, ", ") + "]";
}

// Returns the MAC address or the name by which a document finds the link with this id.
std::string link_reference(const CloudNetwork& network, const std::string& id) {
  const auto card = std::ranges::find(network.cards, id, &CloudCard::id);
  if (card == network.cards.end() || card->kind != CloudCard::Kind::kCard) return id;
  if (!card->mac.empty()) return card->mac;

  // A machine has no names such as ens18, so a lone card without an address is whichever there is.
  const bool is_alone = std::ranges::count(network.cards, CloudCard::Kind::kCard, &CloudCard::kind) == 1;
  return is_alone && card->name.starts_with("en") ? "eth*" : card->name;
}

std::string bond_lines(const CloudNetwork& network, const CloudCard& bond) {
  const auto option = [&](const char* key, const char* other_key) {
    const auto found =
        bond.bond_options.contains(key) ? bond.bond_options.find(key) : bond.bond_options.find(other_key);
    return found == bond.bond_options.end() ? std::string() : found->second;
  };

  Texts members;
  for (const std::string& id : bond.below) members.push_back(link_reference(network, id));
  std::string mode = option("mode", "");
  if (mode.starts_with("balance-")) mode.erase(0, std::string_view("balance-").size());
  if (mode.empty() || mode == "rr") mode = "round-robin";
  if (mode == "802.3ad") mode = "lacp";
  std::string out = std::format("members = {}\nmode = {}\n", hcl_list(members), hcl_text(mode));

  if (const std::string hash = option("transmit-hash-policy", "xmit-hash-policy"); !hash.empty())
    out += std::format("hash_policy = {}\n", hcl_text(hash));
  if (const std::string rate = option("lacp-rate", ""); mode == "lacp" && (rate == "fast" || rate == "1"))
    out += "lacp_rate = \"fast\"\n";
  if (const std::string primary = option("primary", ""); !primary.empty())
    out += std::format("primary = {}\n", hcl_text(link_reference(network, primary)));
  if (const std::string delay = option("up-delay", "updelay"); !delay.empty())
    out += std::format("updelay = {}\n", hcl_text(parse_uint(delay).ok() ? delay + "ms" : delay));
  return out;
}

// Opens the link's block. A VLAN needs its card by name, so `names` gets the cards that have only an address.
std::string link_head(const CloudNetwork& network, size_t number, std::map<std::string, std::string>& names) {
  const CloudCard& card = network.cards[number];
  if (card.kind == CloudCard::Kind::kBond)
    return std::format("bond {} {{\n{}", hcl_text(card.id), bond_lines(network, card));
  if (card.kind == CloudCard::Kind::kCard) {
    const std::string reference = card.mac.empty() ? link_reference(network, card.id) : card.mac;
    return std::format("link \"{}\" {{\n{} = {}\n", number, card.mac.empty() ? "name" : "mac", hcl_text(reference));
  }

  const std::string id = card.below.empty() ? "" : card.below.front();
  std::string parent = link_reference(network, id);
  if (parent.contains(':')) names[id] = std::exchange(parent, id);
  return std::format("vlan {} {{\nparent = {}\nid = {}\n", hcl_text(card.id),
                     hcl_text(parent == "eth*" ? "eth0" : parent), parse_uint(card.vlan_id).value_or(0));
}

std::string document_of(const CloudNetwork& network) {
  std::string out =
      std::format("version = 1\nnetwork {{\ndns = {}\nsearch = {}\n", hcl_list(network.dns), hcl_list(network.search));
  std::map<std::string, std::string> names;
  for (size_t i = 0; i < network.cards.size(); ++i) {
    const CloudCard& card = network.cards[i];
    out += link_head(network, i, names);
    out += std::format("dhcp = {}\naddresses = {}\n", card.dhcp, hcl_list(card.addresses));
    if (const Result<uint64_t> mtu = parse_uint(card.mtu); mtu.ok()) out += std::format("mtu = {}\n", *mtu);

    for (const auto& [to, gateway] : card.routes)
      out += std::format("route {} {{\ngateway = {}\n}}\n", hcl_text(to), gateway.empty() ? "null" : hcl_text(gateway));
    out += "}\n";
  }

  Texts entries;
  for (const auto& [name, mac] : names) entries.push_back(std::format("{} = {}", hcl_text(name), hcl_text(mac)));
  if (!entries.empty()) out += std::format("names = {{ {} }}\n", join(entries, ", "));
  return out + "}\n";
}

}  // namespace

Result<std::string> translate_network_config(std::string_view yaml) {
  if (yaml.empty()) return {Code::kNotFound, "it is empty"};
  if (yaml.size() > kLargestNetworkConfig) return {Code::kExhausted, "it is larger than 16 KiB"};

  yaml_parser_t parser;
  if (yaml_parser_initialize(&parser) == 0) return {Code::kExhausted, "no memory to read it"};
  const std::unique_ptr<yaml_parser_t, void (*)(yaml_parser_t*)> owner(&parser, yaml_parser_delete);
  yaml_parser_set_input_string(&parser, reinterpret_cast<const unsigned char*>(yaml.data()), yaml.size());
  YamlDocument document;
  if (yaml_parser_load(&parser, &document.tree) == 0)
    return {Code::kInvalid, std::format("line {}: {}", parser.problem_mark.line + 1,
                                        parser.problem != nullptr ? parser.problem : "no YAML")};

  Yaml top(document, 1);
  if (top["network"]) top = top["network"];
  if (top["config"].text() == "disabled") return {Code::kNotFound, "it is disabled"};
  STEPPE_TRY(const CloudNetwork network, top["version"].text() == "2" ? read_version_2(top) : read_version_1(top));
  if (document.visits > kMostYamlVisits) return {Code::kExhausted, "it has too many entries"};
  if (network.cards.empty() && network.dns.empty()) return {Code::kNotFound, "it configures nothing"};

  std::string text = document_of(network);
  STEPPE_TRY_VOID(machine::validate_machine_config("network-config", text, nullptr));
  return text;
}

}  // namespace steppe::nocloud
