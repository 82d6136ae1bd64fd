#include "init/sys/netfilter/nftables.h"

#include <endian.h>
#include <netinet/in.h>
// The kernel's headers leave out the address types that the C library has defined by now.
#include <linux/if_ether.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nf_tables_compat.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <linux/netfilter/xt_conntrack.h>

#include <algorithm>
#include <array>

#include "init/sys/kernel/netlink.h"

namespace steppe::netfilter {
namespace {

using namespace kernel::netlink;

constexpr uint32_t kFirst = NFT_REG32_00;
// nft(8)'s numbers for types, by which it prints a map. The kernel only keeps them.
constexpr uint32_t kTypeIpv4 = 7, kTypeIpv6 = 8, kTypeProtocol = 12, kTypePort = 13, kTypeBits = 6;
constexpr uint32_t kChecksumOffset = 10;  // in IPv4's header
constexpr uint32_t kMaxPeers = 65'535;
constexpr size_t kMostListed = 1'000'000;
constexpr uint8_t kCommentField = 0;  // of a rule's user data

void big_endian(Message& message, uint16_t type, uint32_t value) { number(message, type, htonl(value)); }

template <class Fill>
void nested(Message& message, uint16_t type, Fill fill) {
  Nest nest(message, type | NLA_F_NESTED);
  fill();
  nest.end();
}

void data_value(Message& message, uint16_t type, const void* bytes, size_t size) {
  nested(message, type, [&] { attribute(message, NFTA_DATA_VALUE, bytes, size); });
}

Message request(uint16_t subsystem, uint16_t type, uint16_t flags, uint8_t family) {
  return kernel::netlink::begin(subsystem << 8 | type, flags, nfgenmsg{.nfgen_family = family});
}

// Each part of a concatenation fills whole registers of four bytes, as put() pads it.
void put_port(Message& bytes, uint16_t port) {
  const uint16_t wire = htons(port);
  put(bytes, &wire, sizeof wire);
}

uint32_t address_offset(Side side, uint8_t size) { return (size == 4 ? 12 : 8) + (side == Side::kSource ? 0 : size); }

uint32_t port_offset(Side side) { return side == Side::kSource ? 0 : 2; }

uint32_t hop_limit_offset(uint8_t address_size) { return address_size == 4 ? 8 : 7; }

Attributes attributes_of(ByteView body) { return {body.subspan(std::min(sizeof(nfgenmsg), body.size()))}; }

void read_verdict(const Attributes& immediate, ListedRule& rule) {
  const Attributes verdict(Attributes(immediate.find(NFTA_IMMEDIATE_DATA)).find(NFTA_DATA_VERDICT));
  if (verdict.all().empty()) return;

  const auto code = static_cast<int32_t>(ntohl(verdict.value(NFTA_VERDICT_CODE)));
  if (code == NF_ACCEPT) rule.action = ListedRule::Action::kAccept;
  if (code == NF_DROP) rule.action = ListedRule::Action::kRefuse;
  if (code == NFT_RETURN) rule.action = ListedRule::Action::kReturn;
  if (code == NFT_JUMP || code == NFT_GOTO) rule.action = ListedRule::Action::kJump;
  rule.target = verdict.text(NFTA_VERDICT_CHAIN);
}

ListedRule read_rule(const Attributes& listed) {
  ListedRule rule{.chain = listed.text(NFTA_RULE_CHAIN), .handle = be64toh(listed.value<uint64_t>(NFTA_RULE_HANDLE))};
  const std::string_view field = as_text(listed.find(NFTA_RULE_USERDATA));
  if (field.size() > 2 && field[0] == kCommentField) rule.comment = field.substr(2, field.find('\0', 2) - 2);

  const Attributes expressions(listed.find(NFTA_RULE_EXPRESSIONS));
  for (const auto& [type, bytes] : expressions.all()) {
    const Attributes expression(bytes);
    const Attributes data(expression.find(NFTA_EXPR_DATA));
    const std::string name = expression.text(NFTA_EXPR_NAME);
    if (name == "immediate") {
      read_verdict(data, rule);
    } else if (name == "reject" || (name == "target" && data.text(NFTA_TARGET_NAME) == "REJECT")) {
      rule.action = ListedRule::Action::kRefuse;
    } else if (name == "match" && data.text(NFTA_MATCH_NAME) == "comment") {
      rule.comment = data.text(NFTA_MATCH_INFO);  // as iptables-restore writes it
    } else if (name != "counter" && name != "log") {
      rule.conditional = true;
    }
  }
  return rule;
}

}  // namespace

template <class Fill>
Rule& Rule::add(const char* name, Fill fill) {
  nested(expressions_, NFTA_LIST_ELEM, [&] {
    text(expressions_, NFTA_EXPR_NAME, name);
    nested(expressions_, NFTA_EXPR_DATA, [&] { fill(expressions_); });
  });
  return *this;
}

void Rule::load_meta(uint32_t key, uint32_t into) {
  add("meta", [&](Message& m) {
    big_endian(m, NFTA_META_KEY, key);
    big_endian(m, NFTA_META_DREG, into);
  });
}

void Rule::load_header(uint32_t base, uint32_t offset, uint32_t size, uint32_t into) {
  add("payload", [&](Message& m) {
    big_endian(m, NFTA_PAYLOAD_DREG, into);
    big_endian(m, NFTA_PAYLOAD_BASE, base);
    big_endian(m, NFTA_PAYLOAD_OFFSET, offset);
    big_endian(m, NFTA_PAYLOAD_LEN, size);
  });
}

Rule& Rule::compare(Is is, const void* value, size_t size) {
  return add("cmp", [&](Message& m) {
    big_endian(m, NFTA_CMP_SREG, kFirst);
    big_endian(m, NFTA_CMP_OP, is == Is::kEqual ? NFT_CMP_EQ : NFT_CMP_NEQ);
    data_value(m, NFTA_CMP_DATA, value, size);
  });
}

void Rule::mask(const void* bits, size_t size) {
  const std::array<uint8_t, 16> zero{};
  add("bitwise", [&](Message& m) {
    big_endian(m, NFTA_BITWISE_SREG, kFirst);
    big_endian(m, NFTA_BITWISE_DREG, kFirst);
    big_endian(m, NFTA_BITWISE_LEN, static_cast<uint32_t>(size));
    data_value(m, NFTA_BITWISE_MASK, bits, size);
    data_value(m, NFTA_BITWISE_XOR, zero.data(), size);
  });
}

Rule& Rule::ip_version(uint8_t address_size) {
  const uint8_t family = address_size == 4 ? NFPROTO_IPV4 : NFPROTO_IPV6;
  load_meta(NFT_META_NFPROTO, kFirst);
  return compare(Is::kEqual, &family, sizeof family);
}

Rule& Rule::interface(Side side, Is is, std::string_view name) {
  const std::string terminated(name);
  load_meta(side == Side::kSource ? NFT_META_IIFNAME : NFT_META_OIFNAME, kFirst);
  return compare(is, terminated.c_str(), terminated.size() + 1);
}

Rule& Rule::tcp() { return protocol(IPPROTO_TCP); }

Rule& Rule::protocol(uint8_t number) {
  load_meta(NFT_META_L4PROTO, kFirst);
  return compare(Is::kEqual, &number, sizeof number);
}

Rule& Rule::has_port(Side side, uint16_t number) {
  const uint16_t wire = htons(number);
  load_header(NFT_PAYLOAD_TRANSPORT_HEADER, port_offset(side), sizeof wire, kFirst);
  return compare(Is::kEqual, &wire, sizeof wire);
}

Rule& Rule::to_port(uint16_t number) { return has_port(Side::kDestination, number); }
Rule& Rule::from_port(uint16_t number) { return has_port(Side::kSource, number); }

Rule& Rule::sent_by(uint32_t user) {
  load_meta(NFT_META_SKUID, kFirst);
  return compare(Is::kEqual, &user, sizeof user);
}

Rule& Rule::address(Side side, const kernel::IpPrefix& prefix) {
  ip_version(prefix.address.size);
  return address_in_header(side, prefix);
}

Rule& Rule::frame_address(Side side, const kernel::IpPrefix& prefix) {
  const uint16_t type = htons(prefix.address.size == 4 ? ETH_P_IP : ETH_P_IPV6);
  load_meta(NFT_META_PROTOCOL, kFirst);
  return compare(Is::kEqual, &type, sizeof type).address_in_header(side, prefix);
}

Rule& Rule::address_in_header(Side side, const kernel::IpPrefix& prefix) {
  const uint8_t size = prefix.address.size;
  std::array<uint8_t, 16> bits{}, network{};
  for (int i = 0; i < size; ++i) {
    bits[i] = static_cast<uint8_t>(0xff00 >> std::clamp(prefix.length - 8 * i, 0, 8));
    network[i] = prefix.address.bytes[i] & bits[i];
  }
  load_header(NFT_PAYLOAD_NETWORK_HEADER, address_offset(side, size), size, kFirst);
  mask(bits.data(), size);
  return compare(Is::kEqual, network.data(), size);
}

Rule& Rule::address_in(Side side, const std::string& set, uint8_t address_size) {
  ip_version(address_size);
  load_header(NFT_PAYLOAD_NETWORK_HEADER, address_offset(side, address_size), address_size, kFirst);
  return add("lookup", [&](Message& m) {
    text(m, NFTA_LOOKUP_SET, set);
    big_endian(m, NFTA_LOOKUP_SREG, kFirst);
  });
}

// `side` is the peer's.
void Rule::load_peer(Side side, uint8_t address_size) {
  const Side own = side == Side::kSource ? Side::kDestination : Side::kSource;
  const uint32_t ports = kFirst + address_size / 4;
  ip_version(address_size);
  load_header(NFT_PAYLOAD_NETWORK_HEADER, address_offset(side, address_size), address_size, kFirst);
  load_header(NFT_PAYLOAD_TRANSPORT_HEADER, port_offset(side), 2, ports);
  load_header(NFT_PAYLOAD_TRANSPORT_HEADER, port_offset(own), 2, ports + 1);
}

Rule& Rule::answers(const PeerSet& peers) {
  load_peer(Side::kDestination, peers.address_size);
  return add("lookup", [&](Message& m) {
    text(m, NFTA_LOOKUP_SET, peers.name);
    big_endian(m, NFTA_LOOKUP_SREG, kFirst);
  });
}

Rule& Rule::change_peers(const PeerSet& peers, uint32_t operation) {
  load_peer(Side::kSource, peers.address_size);
  return add("dynset", [&](Message& m) {
    text(m, NFTA_DYNSET_SET_NAME, peers.name);
    big_endian(m, NFTA_DYNSET_OP, operation);
    big_endian(m, NFTA_DYNSET_SREG_KEY, kFirst);
  });
}

Rule& Rule::add_sender(const PeerSet& peers) { return change_peers(peers, NFT_DYNSET_OP_UPDATE); }
Rule& Rule::remove_sender(const PeerSet& peers) { return change_peers(peers, NFT_DYNSET_OP_DELETE); }

Rule& Rule::set_source(const kernel::IpAddress& address) {
  add("immediate", [&](Message& m) {
    big_endian(m, NFTA_IMMEDIATE_DREG, kFirst);
    data_value(m, NFTA_IMMEDIATE_DATA, address.bytes.data(), address.size);
  });
  return add("payload", [&](Message& m) {
    big_endian(m, NFTA_PAYLOAD_SREG, kFirst);
    big_endian(m, NFTA_PAYLOAD_BASE, NFT_PAYLOAD_NETWORK_HEADER);
    big_endian(m, NFTA_PAYLOAD_OFFSET, address_offset(Side::kSource, address.size));
    big_endian(m, NFTA_PAYLOAD_LEN, address.size);
    big_endian(m, NFTA_PAYLOAD_CSUM_FLAGS, NFT_PAYLOAD_L4CSUM_PSEUDOHDR);
    if (address.size != 4) return;
    big_endian(m, NFTA_PAYLOAD_CSUM_TYPE, NFT_PAYLOAD_CSUM_INET);
    big_endian(m, NFTA_PAYLOAD_CSUM_OFFSET, kChecksumOffset);
  });
}

Rule& Rule::tcp_flags(uint8_t of_bits, uint8_t set) {
  constexpr uint32_t kFlagsOffset = 13;
  load_header(NFT_PAYLOAD_TRANSPORT_HEADER, kFlagsOffset, 1, kFirst);
  mask(&of_bits, 1);
  return compare(Is::kEqual, &set, 1);
}

Rule& Rule::hop_limit_above(uint8_t address_size, uint8_t hops) {
  ip_version(address_size);
  load_header(NFT_PAYLOAD_NETWORK_HEADER, hop_limit_offset(address_size), 1, kFirst);
  return add("cmp", [&](Message& m) {
    big_endian(m, NFTA_CMP_SREG, kFirst);
    big_endian(m, NFTA_CMP_OP, NFT_CMP_GT);
    data_value(m, NFTA_CMP_DATA, &hops, 1);
  });
}

Rule& Rule::socket_priority(uint32_t priority) {
  load_meta(NFT_META_PRIORITY, kFirst);
  return compare(Is::kEqual, &priority, sizeof priority);
}

// IPv4's checksum is updated by 16-bit words, so the byte after the TTL is read and written back, as nft(8) does.
Rule& Rule::set_hop_limit(uint8_t address_size, uint8_t hops) {
  const uint32_t size = address_size == 4 ? 2 : 1;
  const std::array<uint8_t, 2> kept{0, 0xff}, written{hops, 0};
  if (address_size == 4) {
    load_header(NFT_PAYLOAD_NETWORK_HEADER, hop_limit_offset(address_size), size, kFirst);
    add("bitwise", [&](Message& m) {
      big_endian(m, NFTA_BITWISE_SREG, kFirst);
      big_endian(m, NFTA_BITWISE_DREG, kFirst);
      big_endian(m, NFTA_BITWISE_LEN, size);
      data_value(m, NFTA_BITWISE_MASK, kept.data(), size);
      data_value(m, NFTA_BITWISE_XOR, written.data(), size);
    });
  } else {
    add("immediate", [&](Message& m) {
      big_endian(m, NFTA_IMMEDIATE_DREG, kFirst);
      data_value(m, NFTA_IMMEDIATE_DATA, &hops, size);
    });
  }

  return add("payload", [&](Message& m) {
    big_endian(m, NFTA_PAYLOAD_SREG, kFirst);
    big_endian(m, NFTA_PAYLOAD_BASE, NFT_PAYLOAD_NETWORK_HEADER);
    big_endian(m, NFTA_PAYLOAD_OFFSET, hop_limit_offset(address_size));
    big_endian(m, NFTA_PAYLOAD_LEN, size);
    if (address_size != 4) return;
    big_endian(m, NFTA_PAYLOAD_CSUM_TYPE, NFT_PAYLOAD_CSUM_INET);
    big_endian(m, NFTA_PAYLOAD_CSUM_OFFSET, kChecksumOffset);
  });
}

Rule& Rule::to_this_host() {
  const uint32_t local = RTN_LOCAL;
  add("fib", [](Message& m) {
    big_endian(m, NFTA_FIB_DREG, kFirst);
    big_endian(m, NFTA_FIB_RESULT, NFT_FIB_RESULT_ADDRTYPE);
    big_endian(m, NFTA_FIB_FLAGS, NFTA_FIB_F_DADDR);
  });
  return compare(Is::kEqual, &local, sizeof local);
}

Rule& Rule::connection_has(uint32_t key, uint32_t bits, Is is) {
  const uint32_t none = 0;
  add("ct", [&](Message& m) {
    big_endian(m, NFTA_CT_KEY, key);
    big_endian(m, NFTA_CT_DREG, kFirst);
  });
  mask(&bits, sizeof bits);
  return compare(is == Is::kEqual ? Is::kNotEqual : Is::kEqual, &none, sizeof none);
}

Rule& Rule::translated(Is is) { return connection_has(NFT_CT_STATUS, IPS_DST_NAT, is); }

Rule& Rule::translated_for_iptables() {
  const xt_conntrack_mtinfo3 info{.match_flags = XT_CONNTRACK_STATE, .state_mask = XT_CONNTRACK_STATE_DNAT};
  std::array<std::byte, (sizeof info + 7) / 8 * 8> aligned{};
  std::memcpy(aligned.data(), &info, sizeof info);

  return add("match", [&](Message& m) {
    text(m, NFTA_MATCH_NAME, "conntrack");
    big_endian(m, NFTA_MATCH_REV, 3);
    attribute(m, NFTA_MATCH_INFO, aligned.data(), aligned.size());
  });
}

Rule& Rule::unrelated() {
  return connection_has(NFT_CT_STATE, NF_CT_STATE_BIT(IP_CT_ESTABLISHED) | NF_CT_STATE_BIT(IP_CT_RELATED),
                        Is::kNotEqual);
}

Rule& Rule::verdict(int32_t code, const std::string& chain) {
  return add("immediate", [&](Message& m) {
    big_endian(m, NFTA_IMMEDIATE_DREG, NFT_REG_VERDICT);
    nested(m, NFTA_IMMEDIATE_DATA, [&] {
      nested(m, NFTA_DATA_VERDICT, [&] {
        big_endian(m, NFTA_VERDICT_CODE, static_cast<uint32_t>(code));
        if (!chain.empty()) text(m, NFTA_VERDICT_CHAIN, chain);
      });
    });
  });
}

Rule& Rule::accept() { return verdict(NF_ACCEPT, ""); }
Rule& Rule::drop() { return verdict(NF_DROP, ""); }
Rule& Rule::reset() {
  return add("reject", [](Message& m) { big_endian(m, NFTA_REJECT_TYPE, NFT_REJECT_TCP_RST); });
}
Rule& Rule::leave() { return verdict(NFT_RETURN, ""); }
Rule& Rule::jump(const std::string& chain) { return verdict(NFT_JUMP, chain); }
Rule& Rule::masquerade() {
  return add("masq", [](Message&) {});
}

Rule& Rule::redirect(uint16_t port) {
  const uint16_t wire = htons(port);
  add("immediate", [&](Message& m) {
    big_endian(m, NFTA_IMMEDIATE_DREG, kFirst);
    data_value(m, NFTA_IMMEDIATE_DATA, &wire, sizeof wire);
  });
  return add("redir", [](Message& m) { big_endian(m, NFTA_REDIR_REG_PROTO_MIN, kFirst); });
}

Rule& Rule::translate_by(const PortTable& table) {
  const uint32_t words = table.address_size / 4, protocol = kFirst + (table.by_address ? words : 0);
  ip_version(table.address_size);
  if (table.by_address) {
    load_header(NFT_PAYLOAD_NETWORK_HEADER, address_offset(Side::kDestination, table.address_size), table.address_size,
                kFirst);
  }
  load_meta(NFT_META_L4PROTO, protocol);
  load_header(NFT_PAYLOAD_TRANSPORT_HEADER, 2, 2, protocol + 1);
  add("lookup", [&](Message& m) {
    text(m, NFTA_LOOKUP_SET, table.name);
    big_endian(m, NFTA_LOOKUP_SREG, kFirst);
    big_endian(m, NFTA_LOOKUP_DREG, kFirst);
  });
  return add("nat", [&](Message& m) {
    big_endian(m, NFTA_NAT_TYPE, NFT_NAT_DNAT);
    big_endian(m, NFTA_NAT_FAMILY, table.address_size == 4 ? NFPROTO_IPV4 : NFPROTO_IPV6);
    big_endian(m, NFTA_NAT_REG_ADDR_MIN, kFirst);
    big_endian(m, NFTA_NAT_REG_PROTO_MIN, kFirst + words);
  });
}

// Every message of a table names it in its first attribute.
Message& Batch::begin(uint16_t type, uint16_t flags) {
  messages_.push_back(request(NFNL_SUBSYS_NFTABLES, type, flags, family_));
  text(messages_.back(), NFTA_TABLE_NAME, table_);
  return messages_.back();
}

void Batch::remove_table() {
  begin(NFT_MSG_NEWTABLE, NLM_F_CREATE);  // so that there is one to delete
  begin(NFT_MSG_DELTABLE, 0);
}

void Batch::replace_table() {
  remove_table();
  begin(NFT_MSG_NEWTABLE, NLM_F_CREATE);
}

void Batch::replace_owned_table() {
  replace_table();
  big_endian(messages_.back(), NFTA_TABLE_FLAGS, NFT_TABLE_F_OWNER);
}

void Batch::add_chain(const std::string& name) { text(begin(NFT_MSG_NEWCHAIN, NLM_F_CREATE), NFTA_CHAIN_NAME, name); }

void Batch::add_base_chain(const std::string& name, const std::string& type, uint32_t hook, int32_t priority) {
  add_chain(name);
  Message& m = messages_.back();
  text(m, NFTA_CHAIN_TYPE, type);
  nested(m, NFTA_CHAIN_HOOK, [&] {
    big_endian(m, NFTA_HOOK_HOOKNUM, hook);
    big_endian(m, NFTA_HOOK_PRIORITY, static_cast<uint32_t>(priority));
  });
}

void Batch::add_rule(const std::string& chain, const Rule& rule) {
  Message& m = begin(NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND);
  text(m, NFTA_RULE_CHAIN, chain);
  attribute(m, NFTA_RULE_EXPRESSIONS | NLA_F_NESTED, rule.expressions_.data(), rule.expressions_.size());
}

void Batch::add_commented_rule(const std::string& chain, const Rule& rule, const std::string& comment) {
  add_rule(chain, rule);
  const std::string field = std::string{kCommentField, static_cast<char>(comment.size() + 1)} + comment;
  text(messages_.back(), NFTA_RULE_USERDATA, field);
}

void Batch::insert_rule(const std::string& chain, const Rule& rule, const std::string& comment, uint64_t next) {
  add_commented_rule(chain, rule, comment);
  if (next == 0) return;

  Message& m = messages_.back();
  reinterpret_cast<nlmsghdr*>(m.data())->nlmsg_flags &= ~NLM_F_APPEND;
  number<uint64_t>(m, NFTA_RULE_POSITION, htobe64(next));
}

void Batch::remove_rule(const std::string& chain, uint64_t handle) {
  Message& m = begin(NFT_MSG_DELRULE, 0);
  text(m, NFTA_RULE_CHAIN, chain);
  number<uint64_t>(m, NFTA_RULE_HANDLE, htobe64(handle));
}

void Batch::add_address_set(const std::string& name, uint8_t address_size,
                            const std::vector<kernel::IpAddress>& addresses) {
  Message& set = begin(NFT_MSG_NEWSET, NLM_F_CREATE);
  text(set, NFTA_SET_NAME, name);
  big_endian(set, NFTA_SET_ID, static_cast<uint32_t>(messages_.size()));
  big_endian(set, NFTA_SET_KEY_TYPE, address_size == 4 ? kTypeIpv4 : kTypeIpv6);
  big_endian(set, NFTA_SET_KEY_LEN, address_size);

  for (const kernel::IpAddress& address : addresses) {
    if (address.size == address_size) add_address(name, address);
  }
}

void Batch::address_element(const std::string& set, const kernel::IpAddress& address, uint16_t type, uint16_t flags) {
  Message& m = begin(type, flags);
  text(m, NFTA_SET_ELEM_LIST_SET, set);
  nested(m, NFTA_SET_ELEM_LIST_ELEMENTS, [&] {
    nested(m, NFTA_LIST_ELEM, [&] { data_value(m, NFTA_SET_ELEM_KEY, address.bytes.data(), address.size); });
  });
}

void Batch::add_address(const std::string& set, const kernel::IpAddress& address) {
  address_element(set, address, NFT_MSG_NEWSETELEM, NLM_F_CREATE);
}

void Batch::remove_address(const std::string& set, const kernel::IpAddress& address) {
  address_element(set, address, NFT_MSG_DELSETELEM, 0);
}

void Batch::add_peer_set(const PeerSet& peers, std::chrono::milliseconds lifetime) {
  const uint32_t address = peers.address_size == 4 ? kTypeIpv4 : kTypeIpv6;
  Message& m = begin(NFT_MSG_NEWSET, NLM_F_CREATE);
  text(m, NFTA_SET_NAME, peers.name);
  big_endian(m, NFTA_SET_ID, static_cast<uint32_t>(messages_.size()));
  big_endian(m, NFTA_SET_FLAGS, NFT_SET_TIMEOUT | NFT_SET_EVAL);
  big_endian(m, NFTA_SET_KEY_TYPE, (address << kTypeBits | kTypePort) << kTypeBits | kTypePort);
  big_endian(m, NFTA_SET_KEY_LEN, peers.address_size + 8);
  number<uint64_t>(m, NFTA_SET_TIMEOUT, htobe64(lifetime.count()));
  nested(m, NFTA_SET_DESC, [&] { big_endian(m, NFTA_SET_DESC_SIZE, kMaxPeers); });
}

void Batch::add_port_table(const PortTable& table) {
  const uint32_t address = table.address_size == 4 ? kTypeIpv4 : kTypeIpv6;
  Message& m = begin(NFT_MSG_NEWSET, NLM_F_CREATE);
  text(m, NFTA_SET_NAME, table.name);
  big_endian(m, NFTA_SET_ID, static_cast<uint32_t>(messages_.size()));
  big_endian(m, NFTA_SET_FLAGS, NFT_SET_MAP);
  big_endian(m, NFTA_SET_KEY_TYPE,
             ((table.by_address ? address << kTypeBits : 0) | kTypeProtocol) << kTypeBits | kTypePort);
  big_endian(m, NFTA_SET_KEY_LEN, (table.by_address ? table.address_size : 0) + 8);
  big_endian(m, NFTA_SET_DATA_TYPE, address << kTypeBits | kTypePort);
  big_endian(m, NFTA_SET_DATA_LEN, table.address_size + 4);
}

void Batch::entry(const std::string& table, const PortEntry& entry, bool add) {
  Message key, value;
  put(key, entry.address.bytes.data(), entry.address.size);
  put(key, &entry.protocol, sizeof entry.protocol);
  put_port(key, entry.port);
  put(value, entry.to.bytes.data(), entry.to.size);
  put_port(value, entry.to_port);
  Message& m = add ? begin(NFT_MSG_NEWSETELEM, NLM_F_CREATE) : begin(NFT_MSG_DELSETELEM, 0);
  text(m, NFTA_SET_ELEM_LIST_SET, table);
  nested(m, NFTA_SET_ELEM_LIST_ELEMENTS, [&] {
    nested(m, NFTA_LIST_ELEM, [&] {
      data_value(m, NFTA_SET_ELEM_KEY, key.data(), key.size());
      if (add) data_value(m, NFTA_SET_ELEM_DATA, value.data(), value.size());
    });
  });
}

void Batch::add_entry(const std::string& table, const PortEntry& one) { entry(table, one, true); }
void Batch::remove_entry(const std::string& table, const PortEntry& one) { entry(table, one, false); }

Result<Netfilter> Netfilter::open() {
  STEPPE_TRY(Socket socket, Socket::open(NETLINK_NETFILTER));
  return Netfilter(std::move(socket));
}

Result<> Netfilter::commit(Batch batch) {
  if (batch.messages_.empty()) return {};
  const nfgenmsg edge{.res_id = htons(NFNL_SUBSYS_NFTABLES)};
  std::vector<Message>& all = batch.messages_;
  all.insert(all.begin(), kernel::netlink::begin(NFNL_MSG_BATCH_BEGIN, 0, edge));
  all.push_back(kernel::netlink::begin(NFNL_MSG_BATCH_END, 0, edge));
  const size_t last_change = all.size() - 2;
  STEPPE_TRY_VOID(socket_.ask(std::move(all), last_change, "change nftables table " + batch.table_));
  ++commits_;
  return {};
}

Result<std::vector<ListedChain>> Netfilter::chains() {
  std::vector<ListedChain> out;
  const auto note = [&](ByteView body) {
    const Attributes listed = attributes_of(body);
    ListedChain chain{static_cast<uint8_t>(body[0]), listed.text(NFTA_CHAIN_TABLE), listed.text(NFTA_CHAIN_NAME)};
    if (listed.text(NFTA_CHAIN_TYPE) == "filter") {
      chain.filter_hook = static_cast<int>(ntohl(Attributes(listed.find(NFTA_CHAIN_HOOK)).value(NFTA_HOOK_HOOKNUM)));
      chain.drops_by_policy = ntohl(listed.value(NFTA_CHAIN_POLICY)) == NF_DROP;
    }
    out.push_back(std::move(chain));
  };

  Message m = request(NFNL_SUBSYS_NFTABLES, NFT_MSG_GETCHAIN, NLM_F_DUMP, NFPROTO_UNSPEC);
  STEPPE_TRY_VOID(socket_.dump(std::move(m), "list the firewall's chains", note, kMostListed));
  return out;
}

Result<std::vector<ListedRule>> Netfilter::rules(uint8_t family, const std::string& table) {
  Message m = request(NFNL_SUBSYS_NFTABLES, NFT_MSG_GETRULE, NLM_F_DUMP, family);
  text(m, NFTA_RULE_TABLE, table);

  std::vector<ListedRule> out;
  const auto note = [&](ByteView body) { out.push_back(read_rule(attributes_of(body))); };
  STEPPE_TRY_VOID(socket_.dump(std::move(m), "list the rules of table " + table, note, kMostListed));
  return out;
}

Result<std::vector<PortEntry>> Netfilter::entries(uint8_t family, const std::string& table, const std::string& name) {
  Message m = request(NFNL_SUBSYS_NFTABLES, NFT_MSG_GETSETELEM, NLM_F_DUMP, family);
  text(m, NFTA_SET_ELEM_LIST_TABLE, table);
  text(m, NFTA_SET_ELEM_LIST_SET, name);

  std::vector<PortEntry> out;
  const auto note = [&](ByteView body) {
    const Attributes elements(attributes_of(body).find(NFTA_SET_ELEM_LIST_ELEMENTS));
    for (const auto& [type, bytes] : elements.all()) {
      const ByteView key = Attributes(Attributes(bytes).find(NFTA_SET_ELEM_KEY)).find(NFTA_DATA_VALUE);
      const ByteView value = Attributes(Attributes(bytes).find(NFTA_SET_ELEM_DATA)).find(NFTA_DATA_VALUE);
      if (key.size() != 12 || value.size() != 8) continue;

      PortEntry entry{.address = {4}, .protocol = static_cast<uint8_t>(key[4]), .to = {4}};
      std::memcpy(entry.address.bytes.data(), key.data(), 4);
      std::memcpy(entry.to.bytes.data(), value.data(), 4);
      entry.port = ntohs(load_le<uint16_t>(&key[8]));
      entry.to_port = ntohs(load_le<uint16_t>(&value[4]));
      out.push_back(entry);
    }
  };
  STEPPE_TRY_VOID(socket_.dump(std::move(m), "list the map " + name, note));
  return out;
}

Result<uint64_t> Netfilter::table_handle(uint8_t family, const std::string& table) {
  uint64_t handle = 0;
  const auto note = [&](ByteView body) {
    const Attributes listed = attributes_of(body);
    if (listed.text(NFTA_TABLE_NAME) == table) handle = be64toh(listed.value<uint64_t>(NFTA_TABLE_HANDLE));
  };

  Message m = request(NFNL_SUBSYS_NFTABLES, NFT_MSG_GETTABLE, NLM_F_DUMP, family);
  STEPPE_TRY_VOID(socket_.dump(std::move(m), "list the firewall's tables", note));
  return handle;
}

Result<uint32_t> Netfilter::foreign_generation() {
  uint32_t generation = 0;
  const auto note = [&](ByteView body) { generation = ntohl(attributes_of(body).value(NFTA_GEN_ID)); };

  Message m = request(NFNL_SUBSYS_NFTABLES, NFT_MSG_GETGEN, NLM_F_ACK, NFPROTO_UNSPEC);
  STEPPE_TRY_VOID(socket_.dump(std::move(m), "read the firewall's generation", note));
  return generation - commits_;
}

Result<> Netfilter::forget_udp_flows(const std::vector<uint16_t>& ports) {
  std::vector<Message> removals;
  const auto note = [&](ByteView body) {
    const ByteView tuple = Attributes(body.subspan(sizeof(nfgenmsg))).find(CTA_TUPLE_ORIG);
    const Attributes protocol(Attributes(tuple).find(CTA_TUPLE_PROTO));
    const uint16_t port = ntohs(protocol.value<uint16_t>(CTA_PROTO_DST_PORT));
    if (protocol.value<uint8_t>(CTA_PROTO_NUM) != IPPROTO_UDP || !std::ranges::contains(ports, port)) return;
    removals.push_back(request(NFNL_SUBSYS_CTNETLINK, IPCTNL_MSG_CT_DELETE, 0, static_cast<uint8_t>(body[0])));
    attribute(removals.back(), CTA_TUPLE_ORIG | NLA_F_NESTED, tuple.data(), tuple.size());
  };
  STEPPE_TRY_VOID(socket_.dump(request(NFNL_SUBSYS_CTNETLINK, IPCTNL_MSG_CT_GET, NLM_F_DUMP, AF_UNSPEC),
                               "list tracked connections", note, 16'000'000));
  // One that has expired meanwhile is gone all the same.
  for (Message& removal : removals) (void)socket_.ask(std::move(removal), "forget a connection");
  return {};
}

}  // namespace steppe::netfilter
