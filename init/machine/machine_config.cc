#include "init/machine/machine_config.h"

#include <algorithm>

#include "init/base/bytes.h"
#include "init/base/saved_text.h"
#include "init/base/text.h"
#include "init/base/unicode.h"
#include "init/hcl/parser.h"
#include "init/machine/body_reader.h"
#include "init/machine/join_token.h"
#include "init/machine/wifi_config.h"

namespace steppe::machine {

namespace {

using kernel::IpAddress;
using kernel::IpPrefix;

constexpr int64_t kMaxMtu = 65536;

bool hex_digits(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F'); });
}
Error unfit(std::string_view text, std::string_view expected) {
  if (text.contains('@') && text.contains(':')) return {Code::kInvalid, "has a user or a password, expected " + std::string(expected)};
  return {Code::kInvalid, "is \"" + std::string(text.substr(0, 80)) + "\", expected " + std::string(expected)};
}

Result<> check_mac(std::string_view text) {
  bool fit = text.size() == 17;
  for (size_t i = 0; fit && i < text.size(); i++) fit = i % 3 == 2 ? text[i] == ':' : hex_digits(text.substr(i, 1));
  return fit ? Result<>() : Result<>(unfit(text, "a hardware address such as 02:00:5e:10:00:01"));
}
// dev_valid_name() of Linux, without what would be awkward to write.
Result<> check_link_name(std::string_view text) {
  bool fit = !text.empty() && text.size() <= 15 && text != "." && text != ".." &&
             std::ranges::all_of(text, [](char c) { return std::isalnum(static_cast<unsigned char>(c)) || c == '.' || c == '_' || c == '-'; });
  return fit ? Result<>() : Result<>(unfit(text, "a link's name: at most 15 letters, digits and . _ -"));
}
Result<> check_link_pattern(std::string_view text) {
  std::string plain(text);
  std::ranges::replace_if(plain, [](char c) { return c == '*' || c == '?'; }, 'x');
  return check_link_name(plain).ok() ? Result<>() : Result<>(unfit(text, "a link's name, or a pattern with * and ?"));
}
Result<> check_address(std::string_view text) {
  return IpAddress::parse(text).ok() ? Result<>() : Result<>(unfit(text, "an IPv4 or IPv6 address"));
}
Result<> check_prefix(std::string_view text) {
  bool fit = text.find('/') != text.npos && IpPrefix::parse(text).ok();
  return fit ? Result<>() : Result<>(unfit(text, "an address with its prefix length, such as 10.0.0.7/24"));
}
// The kernel has a destination without them, so a route with them would be asked for again and again.
Result<> check_destination(std::string_view text) {
  STEPPE_TRY_VOID(check_prefix(text));
  const IpPrefix prefix = *IpPrefix::parse(text);
  for (size_t bit = prefix.length; bit < size_t{8} * prefix.address.size; bit++)
    if ((prefix.address.bytes[bit / 8] >> (7 - bit % 8) & 1) != 0) return unfit(text, "a network: nothing but zeros behind its prefix length");
  return {};
}
Result<> check_pem(std::string_view text) {
  text = trim(text);
  bool fit = text.starts_with("-----BEGIN CERTIFICATE-----") && text.ends_with("-----END CERTIFICATE-----") && text.size() < 64 << 10;
  return fit ? Result<>() : Result<>(Code::kInvalid, "is no PEM certificate (-----BEGIN CERTIFICATE-----)");
}
Result<> check_sha256(std::string_view text) {
  return text.size() == 64 && hex_digits(text) ? Result<>() : Result<>(unfit(text, "the 64 hex digits of a SHA-256"));
}
Result<> check_disk_path(std::string_view text) {
  bool fit = text.starts_with("/dev/") && text.size() <= 256 && text.find("..") == text.npos;
  return fit ? Result<>() : Result<>(unfit(text, "a path below /dev, best below /dev/disk/by-id or /dev/disk/by-path"));
}

// "64GiB", "512MiB", "1TB".
Result<uint64_t> parse_size(std::string_view text) {
  size_t digits = std::min(text.find_first_not_of("0123456789"), text.size());
  Result<uint64_t> number = parse_uint(text.substr(0, digits));
  static constexpr std::pair<std::string_view, uint64_t> kUnits[] = {{"MiB", 1ull << 20}, {"GiB", 1ull << 30}, {"TiB", 1ull << 40},
                                                                     {"MB", 1'000'000},   {"GB", 1'000'000'000}, {"TB", 1'000'000'000'000}};
  for (auto [unit, bytes] : kUnits)
    if (number.ok() && text.substr(digits) == unit && *number <= (1ull << 60) / bytes) return *number * bytes;
  return unfit(text, "a size such as 64GiB");
}

void read_match(BodyReader& reader, network::Match& match) {
  reader.text("name", match.name, check_link_pattern);
  reader.text("mac", match.address, check_mac);
  match.address = lower(match.address);
  if (match.name.empty() && match.address.empty()) reader.error("mac", "a device is found by name, mac, or both");
}

void read_addresses(BodyReader& reader, network::LinkSettings& link) {
  reader.flag("dhcp", link.dhcp);
  std::vector<std::string> addresses;
  reader.texts("addresses", addresses, check_prefix);
  for (const std::string& text : addresses) link.addresses.push_back(*IpPrefix::parse(text));
  std::string gateways[2];
  reader.text("gateway", gateways[0], check_address);
  reader.text("gateway6", gateways[1], check_address);
  for (int six : {0, 1}) {
    if (gateways[six].empty()) continue;
    IpAddress gateway = *IpAddress::parse(gateways[six]);
    if (gateway.size != (six ? 16 : 4)) {
      reader.error(six ? "gateway6" : "gateway", six ? "expected an IPv6 address" : "expected an IPv4 address (gateway6 takes the other kind)");
      continue;
    }
    IpPrefix all{.address = {.size = gateway.size}, .length = 0};
    link.routes.push_back({.destination = all, .gateway = gateway});
  }
  int64_t mtu = 0;
  reader.integer("mtu", mtu, 576, kMaxMtu);
  link.mtu = static_cast<uint32_t>(mtu);
  reader.blocks("route", check_destination, [&](BodyReader& route, const std::string& destination) {
    Result<IpPrefix> to = IpPrefix::parse(destination);
    network::RouteSettings settings{.destination = to.ok() ? *to : IpPrefix{}};
    std::string gateway;
    if (route.text("gateway", gateway, check_address) && !gateway.empty()) settings.gateway = *IpAddress::parse(gateway);
    int64_t metric = 0;
    route.integer("metric", metric, 0, UINT32_MAX);
    settings.metric = static_cast<uint32_t>(metric);
    if (settings.gateway.size && to.ok() && settings.gateway.size != to->address.size)
      route.error("gateway", "is of the other kind of address than its route");
    link.routes.push_back(settings);
  });
}

std::vector<network::Match> read_members(BodyReader& reader) {
  std::vector<std::string> members;
  reader.texts("members", members, [](std::string_view text) {
    return check_mac(text).ok() || check_link_pattern(text).ok() ? Result<>() : Result<>(unfit(text, "a link's name or hardware address"));
  });
  std::vector<network::Match> out;
  for (const std::string& member : members)
    out.push_back(check_mac(member).ok() ? network::Match{.address = lower(member)} : network::Match{.name = member});
  return out;
}

void read_names(BodyReader& reader, network::Settings& settings) {
  const auto report = [&](std::string_view key, const Result<>& checked) {
    if (!checked.ok()) reader.error(key, "an entry " + checked.error().message());
  };
  std::set<std::string> taken;
  for (const network::LinkSettings& link : settings.links) {
    if (link.made() && !taken.insert(link.name).second) reader.error("name", "two links are called " + link.name);
  }

  reader.map("names", settings.names);
  for (auto& [name, address] : settings.names) {
    report("names", check_link_name(name));
    report("names", check_mac(address));
    address = lower(address);
    if (name == "lo" || !taken.insert(name).second) reader.error("names", "two links are called " + name);
    if (!taken.insert(address).second) reader.error("names", address + " has two names");
  }

  reader.map("hosts", settings.hosts);
  for (const auto& [name, address] : settings.hosts) {
    report("hosts", check_hostname(name));
    report("hosts", check_address(address));
  }
}

void read_bond_tuning(BodyReader& reader, network::Bond& bond) {
  using enum kernel::BondMode;
  std::string rate, delay, primary;
  reader.text("lacp_rate", rate, [](std::string_view text) { return text == "slow" || text == "fast" ? Result<>() : Result<>(unfit(text, "slow or fast")); });
  if (!rate.empty() && bond.mode != kLacp) reader.error("lacp_rate", "needs the mode lacp");
  bond.timing.fast_lacp = rate == "fast";

  if (reader.text("updelay", delay)) {
    const int64_t ms = parse_duration(delay).value_or(std::chrono::seconds(-1)) / std::chrono::milliseconds(1);
    if (ms < 0 || ms > 600'000 || ms % 100 != 0) reader.error("updelay", "expected a duration of up to 10m, in steps of 100ms");
    else bond.timing.up_delay_ms = static_cast<uint32_t>(ms);
  }

  if (!reader.text("primary", primary)) return;
  bond.primary = check_mac(primary).ok() ? network::Match{.address = lower(primary)} : network::Match{.name = primary};
  if (!std::ranges::contains(bond.members, *bond.primary)) reader.error("primary", "expected one of members, as it is written there");
  if (bond.mode != kActiveBackup && bond.mode != kTlb && bond.mode != kAlb) reader.error("primary", "needs the mode active-backup, tlb or alb");
}

void read_bond(BodyReader& reader, network::Bond& bond) {
  static constexpr std::string_view kModes[] = {"round-robin", "active-backup", "xor", "broadcast", "lacp", "tlb", "alb"};
  std::string mode = "active-backup";
  reader.text("mode", mode, [](std::string_view text) {
    return std::ranges::find(kModes, text) != std::end(kModes)
               ? Result<>()
               : Result<>(unfit(text, "round-robin, active-backup, xor, broadcast, lacp, tlb or alb"));
  });
  bond.mode = static_cast<kernel::BondMode>(std::ranges::find(kModes, mode) - std::begin(kModes));
  static constexpr std::string_view kHashes[] = {"layer2", "layer3+4", "layer2+3"};
  std::string hash = "layer2";
  reader.text("hash_policy", hash, [](std::string_view text) {
    return std::ranges::contains(kHashes, text) ? Result<>() : Result<>(unfit(text, "layer2, layer2+3 or layer3+4"));
  });
  bond.hash = static_cast<kernel::BondHash>(std::ranges::find(kHashes, hash) - std::begin(kHashes));
  bond.members = read_members(reader);
  if (bond.members.empty()) reader.error("members", "a bond needs at least one");
  read_bond_tuning(reader, bond);
}

void read_uplink_order(BodyReader& reader, network::Settings& settings) {
  reader.texts("uplinks", settings.uplinks, check_link_name);
  reader.texts("metered", settings.metered, check_link_name);

  for (const std::string& name : settings.uplinks) {
    if (std::ranges::count(settings.uplinks, name) > 1) return reader.error("uplinks", "names " + name + " twice");
  }
  for (const std::string& name : settings.metered) {
    if (!std::ranges::contains(settings.uplinks, name)) reader.error("metered", name + " is not one of uplinks");
  }
}

void read_network(BodyReader& reader, network::Settings& settings) {
  reader.flag("dhcp_on_others", settings.others_by_dhcp);
  read_wifi(reader, settings.wifi);
  read_uplink_order(reader, settings);
  std::vector<std::string> dns;
  reader.texts("dns", dns, check_address);
  for (const std::string& text : dns) settings.dns.push_back(*IpAddress::parse(text));
  reader.texts("search", settings.search, check_hostname);
  if (settings.dns.size() > network::kMaxServers) reader.error("dns", "at most " + std::to_string(network::kMaxServers));
  if (settings.search.size() > network::kMaxServers) reader.error("search", "at most " + std::to_string(network::kMaxServers));
  auto label = [](std::string_view text) { return check_word(text); };
  // A link's label is for people and messages: which device is meant is said inside.
  reader.blocks("link", label, [&](BodyReader& inner, const std::string&) {
    network::LinkSettings link;
    read_match(inner, link.match);
    read_addresses(inner, link);
    settings.links.push_back(std::move(link));
  });
  reader.blocks("vlan", check_link_name, [&](BodyReader& inner, const std::string& name) {
    network::LinkSettings link{.name = name, .vlan = network::Vlan{}};
    int64_t id = 0;
    if (!inner.integer("id", id, 1, 4094)) inner.error("id", "is missing, expected 1 to 4094");
    link.vlan->id = static_cast<uint16_t>(id);
    if (!inner.text("parent", link.vlan->parent, check_link_name)) inner.error("parent", "is missing, expected a link's name");
    read_addresses(inner, link);
    settings.links.push_back(std::move(link));
  });
  reader.blocks("bond", check_link_name, [&](BodyReader& inner, const std::string& name) {
    network::LinkSettings link{.name = name, .bond = network::Bond{}};
    read_bond(inner, *link.bond);
    read_addresses(inner, link);
    settings.links.push_back(std::move(link));
  });
  reader.blocks("bridge", check_link_name, [&](BodyReader& inner, const std::string& name) {
    network::LinkSettings link{.name = name, .bridge = network::Bridge{read_members(inner)}};
    link.dhcp = !link.bridge->members.empty();
    read_addresses(inner, link);
    settings.links.push_back(std::move(link));
  });
  read_names(reader, settings);
  if (settings.links.size() > network::kMaxLinks) reader.error("link", "at most " + std::to_string(network::kMaxLinks) + " links");
}

void read_disk(BodyReader& reader, std::optional<DiskChoice>& into) {
  DiskChoice choice;
  reader.text("path", choice.by_path, check_disk_path);
  reader.text("serial", choice.serial, check_word);
  std::string size;
  if (reader.text("min_size", size) && !size.empty()) {
    Result<uint64_t> bytes = parse_size(size);
    if (bytes.ok()) choice.min_bytes = *bytes;
    else reader.error("min_size", bytes.error().message());
  }
  reader.flag("wipe", choice.wipe);
  // To destroy what is on "some disk that is large enough" is never meant.
  if (choice.wipe && choice.by_path.empty() && choice.serial.empty()) reader.error("wipe", "needs the disk named by path or serial");
  into = std::move(choice);
}

// A block with only a file system names no disk, so the data stays on the system's.
void read_data_disk(BodyReader& reader, Disks& disks) {
  read_disk(reader, disks.data);
  if (!reader.text("filesystem", disks.data_filesystem)) return;

  if (disks.data_filesystem != "ext4" && disks.data_filesystem != "xfs") reader.error("filesystem", R"(must be "ext4" or "xfs")");
  if (disks.data == DiskChoice()) disks.data.reset();
}

void read_identity(BodyReader& reader, Identity& identity) {
  reader.text("hostname", identity.hostname, check_hostname);
  reader.text("region", identity.region, check_word);
  reader.text("datacenter", identity.datacenter, check_datacenter);
  reader.text("node_class", identity.node_class, check_word);
  reader.text("node_pool", identity.node_pool, check_word);
  reader.map("meta", identity.meta);
  // A text of the agent's configuration cannot hold one, and the agent would never start.
  for (const auto& [key, value] : identity.meta)
    if (key.contains('\0') || value.contains('\0')) reader.error("meta", "a name or value has a zero byte");
}

// Only a join token has a checksum, which proves that its pieces belong together.
std::string token_as_meant(std::string_view pasted) { return is_join_token(pasted) ? unwrapped_token(pasted) : bare_token(pasted); }

// Not shown when it is wrong: it may nearly be one.
Result<> check_join_token(std::string_view pasted) {
  const std::string text = token_as_meant(pasted);
  if (is_join_token(text)) {
    STEPPE_TRY_VOID(JoinToken::parse(text));
    return {};
  }
  const auto fits = [](std::string_view part) { return !part.empty() && unbase64_url(part).ok(); };
  const std::vector<std::string_view> parts = split(text, '.');
  if (text.size() <= 4096 && parts.size() == 3 && std::ranges::all_of(parts, fits)) return {};
  return {Code::kInvalid, "is no token: paste all that `steppe cluster token create` or `steppe node intro create` has printed"};
}

void read_join(BodyReader& reader, Join& join) {
  const bool named = reader.texts("servers", join.servers, check_join_server);
  reader.text("key", join.key, check_join_key);
  reader.flag("discard", join.discard);
  reader.integer("server_target", join.server_target, 1, 9);
  reader.text("rack", join.rack, check_word);
  if (join.server_target != 0 && join.server_target % 2 == 0)
    reader.error("server_target", "is even, expected 1, 3, 5, 7 or 9: one server fewer survives as many losses");
  reader.text("token", join.token, check_join_token);
  join.token = token_as_meant(join.token);
  if (const Result<JoinToken> token = JoinToken::parse(join.token); token.ok()) {
    if (!join.key.empty()) reader.error("key", "is not needed with a join token: the cluster hands it to its servers");
    if (token->role == kClientRole && (join.discard || join.server_target != 0 || !join.rack.empty()))
      reader.error("token", "is a client's: discard, server_target and rack need a server's token");
    return;
  }
  if (!named && (join.discard || join.server_target != 0 || !join.rack.empty()))
    reader.error("servers", "is missing: discard, server_target and rack are about the cluster that it names");
  if (!join.token.empty() && (!named || !join.key.empty() || join.discard || join.server_target != 0 || !join.rack.empty()))
    reader.error("token", "stands with servers alone: a machine that joins by a token never is a server");
}

void read_rest(BodyReader& reader, MachineConfig& config, const std::function<void(Section, const hcl::Block*)>& given) {
  given(Section::kJoin, reader.block("join", [&](BodyReader& inner) { read_join(inner, config.join); }));
  given(Section::kExtensions, reader.block("extensions", [&](BodyReader& inner) {
    if (!inner.texts("use", config.extensions, check_word)) inner.error("use", "is missing, expected a list of names");
  }));
  given(Section::kConsole, reader.block("console", [&](BodyReader& inner) { inner.flag("rescue", config.console.rescue); }));
  given(Section::kTime, reader.block("time", [&](BodyReader& inner) { inner.texts("servers", config.time.servers, check_server); }));
  given(Section::kDisks, reader.block("disks", [&](BodyReader& inner) {
    inner.block("system", [&](BodyReader& disk) { read_disk(disk, config.disks.system); });
    inner.block("data", [&](BodyReader& disk) { read_data_disk(disk, config.disks); });
  }));
  given(Section::kKeys, reader.block("keys", [&](BodyReader& inner) {
    inner.texts("trusted", config.keys.trusted, check_pem);
    inner.texts("refused", config.keys.refused, check_sha256);
  }));
  given(Section::kCa, reader.block("ca", [&](BodyReader& inner) { inner.texts("certificates", config.ca.certificates, check_pem); }));
  given(Section::kProxy, reader.block("proxy", [&](BodyReader& inner) {
    inner.text("http", config.proxy.http, check_proxy_url);
    inner.text("https", config.proxy.https, check_proxy_url);
    inner.texts("except", config.proxy.except, check_word);
  }));
  given(Section::kSecurity, reader.block("security", [&](BodyReader& inner) {
    int64_t version = 0;
    inner.integer("version", version, 0, INT64_MAX);
    config.security.version = static_cast<uint64_t>(version);
  }));
}

}  // namespace

std::string_view section_name(Section section) {
  static constexpr std::string_view kNames[] = {"identity", "network", "join", "time", "disks", "keys", "ca", "proxy", "security", "agent", "kernel", "file", "extensions", "console", "boot", "hardware"};
  return kNames[static_cast<size_t>(section)];
}

bool opens_api(const MachineConfig& config) { return config.given.contains(Section::kAgent) || is_join_token(config.join.token); }

std::set<Section> changed_sections(const MachineConfig& a, const MachineConfig& b) {
  std::set<Section> out;
  for (Section section : kSections) {
    if (a.given.contains(section) != b.given.contains(section)) out.insert(section);
  }
  auto compare = [&](Section section, bool same) {
    if (!same) out.insert(section);
  };
  compare(Section::kIdentity, a.identity == b.identity);
  compare(Section::kNetwork, a.network == b.network);
  compare(Section::kJoin, a.join == b.join);
  compare(Section::kExtensions, a.extensions == b.extensions);
  compare(Section::kConsole, a.console == b.console);
  compare(Section::kTime, a.time == b.time);
  compare(Section::kDisks, a.disks == b.disks);
  compare(Section::kKeys, a.keys == b.keys);
  compare(Section::kCa, a.ca == b.ca);
  compare(Section::kProxy, a.proxy == b.proxy);
  compare(Section::kSecurity, a.security == b.security);
  compare(Section::kAgent, a.agent == b.agent);
  compare(Section::kKernel, a.kernel == b.kernel);
  compare(Section::kFiles, a.files == b.files);
  compare(Section::kBoot, a.boot == b.boot);
  compare(Section::kHardware, a.hardware == b.hardware);
  return out;
}

Result<> check_word(std::string_view text) {
  bool fit = !text.empty() && text.size() <= 128 && std::ranges::all_of(text, [](char c) { return static_cast<unsigned char>(c) > 0x20 && c != 0x7f; });
  return fit ? Result<>() : Result<>(unfit(text, "at most 128 bytes without spaces"));
}

// The agent refuses it: a job's datacenters are patterns.
Result<> check_datacenter(std::string_view text) {
  if (text.find_first_of("*?[]") != text.npos) return unfit(text, "a name without * ? [ and ]");
  return check_word(text);
}

Result<> check_hostname(std::string_view text) {
  bool fit = !text.empty() && text.size() <= 253;
  for (std::string_view label : split(text, '.'))
    fit = fit && !label.empty() && label.size() <= 63 && label.front() != '-' && label.back() != '-' &&
          std::ranges::all_of(label, [](char c) { return std::isalnum(static_cast<unsigned char>(c)) || c == '-'; });
  return fit ? Result<>() : Result<>(unfit(text, "a host name (RFC 1123): labels of letters, digits and '-', at most 63 bytes each"));
}

Result<> check_server(std::string_view text) {
  std::string_view host = text, port;
  if (text.starts_with('[')) {
    size_t close = text.find(']');
    if (close == text.npos) return unfit(text, "a host, host:port or [IPv6]:port");
    host = text.substr(1, close - 1);
    port = text.substr(close + 1);
    if (!IpAddress::parse(host).ok()) return unfit(text, "an IPv6 address in brackets");
    if (port.empty()) return {};
  } else if (size_t colon = text.find(':'); colon != text.npos && !IpAddress::parse(text).ok()) {
    host = text.substr(0, colon);
    port = text.substr(colon);
  }
  bool fit = IpAddress::parse(host).ok() || check_hostname(host).ok();
  if (!port.empty()) {
    Result<uint64_t> number = port.front() == ':' ? parse_uint(port.substr(1)) : Result<uint64_t>(Code::kInvalid, "");
    fit = fit && number.ok() && *number >= 1 && *number <= 65535;
  }
  return fit ? Result<>() : Result<>(unfit(text, "a host, host:port or [IPv6]:port"));
}

Result<> check_join_server(std::string_view text) {
  if (text.contains('=')) {
    const bool printable = std::ranges::none_of(text, [](unsigned char c) { return c < 0x20 || c == 0x7f; });
    // The agent runs what follows exec=, and this block may have come unsigned from a netboot server.
    if (printable && !trim(text).starts_with("exec=") && (text.starts_with("provider=") || text.contains(" provider="))) return {};
    // Not shown: it may hold a credential.
    return {Code::kInvalid, "is no provider: expected one line of provider=NAME key=value …"};
  }
  std::string name(text);
  std::ranges::replace(name, '_', 'x');
  const std::vector<std::string_view> labels = split(text, '.');
  const bool srv = labels.size() >= 3 && labels[0].starts_with('_') && labels[1].starts_with('_');
  return srv && check_hostname(name).ok() ? Result<>() : check_server(text);
}

Result<> check_join_key(std::string_view text) {
  const Result<std::string> bytes = unbase64(text);
  const size_t size = bytes.ok() ? bytes->size() : 0;
  if (size == 16 || size == 24 || size == 32) return {};
  return {Code::kInvalid, "is no key: 32 random bytes in base64, as `openssl rand -base64 32` prints them"};  // not shown: it may nearly be one
}

std::string hcl_text(std::string_view text) {
  std::string out = "\"";
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '"' || c == '\\') out += '\\';
    if ((c == '$' || c == '%') && i + 1 < text.size() && text[i + 1] == '{') out += c;  // "$${" is "${"
    if (c == '\n') out += "\\n";
    else if (c == '\t') out += "\\t";
    else if (c == '\r') out += "\\r";
    else out += c;
  }
  return out + '"';
}

Result<> check_url(std::string_view text) {
  bool safe = text.starts_with("https://"), plain = text.starts_with("http://");
  std::string_view rest = text.substr(safe ? 8 : plain ? 7 : 0);
  size_t digest = rest.find("#sha256=");
  std::string_view host = rest.substr(0, std::min(rest.find_first_of("/?#"), rest.size()));
  bool fit = (safe || plain) && text.size() <= 2048 && check_server(host).ok() &&
             std::ranges::all_of(text, [](char c) { return static_cast<unsigned char>(c) > 0x20 && static_cast<unsigned char>(c) < 0x7f; });
  if (digest != rest.npos) fit = fit && check_sha256(rest.substr(digest + 8)).ok();
  else if (rest.find('#') != rest.npos) fit = false;
  if (!fit) return unfit(text, "https://HOST/…, or http://HOST/…#sha256=HEX");
  if (plain && digest == rest.npos) return unfit(text, "https, or http with #sha256=HEX at the end: what comes without TLS must be known beforehand");
  return {};
}

Result<> check_proxy_url(std::string_view text) {
  for (std::string_view scheme : {"http://", "https://"})
    if (text.starts_with(scheme)) {
      std::string_view host = text.substr(scheme.size());
      if (host.ends_with('/')) host.remove_suffix(1);
      if (check_server(host).ok()) return {};
    }
  return unfit(text, "http://HOST:PORT or https://HOST:PORT");
}

MachineConfig read_machine_config(std::string name, std::string text, hcl::Diagnostics& diagnostics) {
  MachineConfig config;
  if (text.size() > kMaxConfigBytes) {
    diagnostics.error(name, "Too long", "A machine's configuration has " + std::to_string(kMaxConfigBytes) + " bytes at most.");
    return config;
  }
  if (const size_t end = valid_utf8_length(text); end < text.size()) {
    const auto line = std::ranges::count(std::string_view(text).substr(0, end), '\n') + 1;
    diagnostics.error(name, "Not a text", "Line " + std::to_string(line) + " is not UTF-8. Save the file as UTF-8.");
    return config;
  }
  hcl::Source source{std::move(name), std::move(text)};
  hcl::Body body = hcl::parse_body(source, diagnostics);
  if (diagnostics.has_errors()) return config;
  hcl::Budget budget(100'000, 16u << 20);
  BodyReader reader(source, body, diagnostics, budget);
  int64_t version = 0;
  if (!reader.integer("version", version, kConfigVersion, kConfigVersion)) reader.error("version", "is missing, expected version = 1");
  auto given = [&](Section section, const hcl::Block* block) {
    if (block) config.given.insert(section);
  };
  given(Section::kIdentity, reader.block("identity", [&](BodyReader& inner) { read_identity(inner, config.identity); }));
  given(Section::kNetwork, reader.block("network", [&](BodyReader& inner) { read_network(inner, config.network); }));
  read_rest(reader, config, given);
  given(Section::kKernel, reader.block("kernel", [&](BodyReader& inner) { read_kernel_settings(inner, config.kernel); }));
  given(Section::kBoot, reader.block("boot", [&](BodyReader& inner) { read_boot_settings(inner, config.boot); }));
  given(Section::kHardware,
        reader.block("hardware", [&](BodyReader& inner) { read_hardware_settings(inner, config.hardware); }));
  read_files(reader, config.files);
  if (!config.files.empty()) config.given.insert(Section::kFiles);
  if (const hcl::Block* agent = reader.raw_block("agent")) {
    given(Section::kAgent, agent);
    config.agent = source.slice(agent->body.range);
    config.agent_line = hcl::position_at(source, agent->body.range.start).line;
  }
  reader.finish();
  return config;
}

Result<MachineConfig> validate_machine_config(std::string name, std::string text, AgentCheck agent) {
  hcl::Diagnostics diagnostics;
  MachineConfig config = read_machine_config(name, std::move(text), diagnostics);
  if (diagnostics.has_errors()) return diagnostics.to_error();
  if (agent && config.given.contains(Section::kAgent))
    STEPPE_TRY_VOID(agent(name, std::string(config.agent_line - 1, '\n') + config.agent));
  for (const std::string& server : config.join.servers) {
    if (agent && server.contains('='))
      STEPPE_TRY_VOID(agent(name, "server { retry_join = [" + hcl_text(server) + "] }").wrap("join.servers"));
  }
  return config;
}

}  // namespace steppe::machine
