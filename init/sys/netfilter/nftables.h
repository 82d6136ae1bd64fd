#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "init/sys/kernel/ip_prefix.h"
#include "init/sys/kernel/netlink_socket.h"

// The part of nf_tables (the kernel's include/uapi/linux/netfilter/nf_tables.h) that bridges with port maps need.
namespace steppe::netfilter {

enum class Side : uint8_t { kSource, kDestination };  // of an interface: incoming, outgoing
enum class Is : uint8_t { kEqual, kNotEqual };

// A map from [address .] protocol . port to address . port.
struct PortTable {
  std::string name;
  uint8_t address_size = 4;
  bool by_address = false;
};
struct PortEntry {
  kernel::IpAddress address;  // size 0 in a table that is not by address
  uint8_t protocol = 0;
  uint16_t port = 0;
  kernel::IpAddress to;
  uint16_t to_port = 0;
};

// The peers that have lately sent to a port of this host, by address . port . local port. Rules fill it.
struct PeerSet {
  std::string name;
  uint8_t address_size = 4;
};

// A chain as the kernel lists it.
struct ListedChain {
  uint8_t family = 0;
  std::string table, name;
  int filter_hook = -1;  // NF_INET_* of a base chain of type filter
  bool drops_by_policy = false;
};

// A rule as the kernel lists it, whether nft or iptables wrote it.
struct ListedRule {
  enum class Action : uint8_t { kOther, kAccept, kRefuse, kReturn, kJump };
  std::string chain;
  uint64_t handle = 0;
  std::string comment;
  bool conditional = false;  // it matches only some packets
  Action action = Action::kOther;
  std::string target;  // of kJump, which also stands for goto
};

// Matches in the order of the calls, then one action.
class Rule {
 public:
  Rule& interface(Side side, Is is, std::string_view name);
  Rule& ip_version(uint8_t address_size);
  Rule& tcp();
  Rule& protocol(uint8_t number);  // IPPROTO_*
  Rule& to_port(uint16_t number);  // after tcp() or protocol()
  Rule& from_port(uint16_t number);  // likewise
  Rule& sent_by(uint32_t user);
  Rule& address(Side side, const kernel::IpPrefix& prefix);
  Rule& frame_address(Side side, const kernel::IpPrefix& prefix);  // address() for the family bridge
  Rule& source_in(const std::string& set, uint8_t address_size) { return address_in(Side::kSource, set, address_size); }
  Rule& address_in(Side side, const std::string& set, uint8_t address_size);
  Rule& answers(const PeerSet& peers);  // after protocol()
  Rule& tcp_flags(uint8_t of_bits, uint8_t set);  // after tcp()
  Rule& without_syn() { return tcp_flags(0x02, 0); }
  Rule& hop_limit_above(uint8_t address_size, uint8_t hops);  // IPv4's TTL
  Rule& socket_priority(uint32_t priority);  // SO_PRIORITY of a socket of this host
  Rule& to_this_host();
  Rule& translated(Is is);  // whether the connection's destination was
  Rule& translated_for_iptables();  // the same as `-m conntrack --ctstate DNAT`, which iptables can read back
  Rule& unrelated();        // neither established nor related

  Rule& accept();
  Rule& drop();
  Rule& reset();  // after tcp(): refuses the connection
  Rule& leave();  // returns to the chain that jumped here
  Rule& jump(const std::string& chain);
  Rule& masquerade();
  Rule& set_hop_limit(uint8_t address_size, uint8_t hops);  // after a match of that IP version
  Rule& set_source(const kernel::IpAddress& address);  // of this packet alone, after a match of that IP version
  Rule& add_sender(const PeerSet& peers);  // after protocol(). The rule goes on, unless the set is full
  Rule& remove_sender(const PeerSet& peers);
  Rule& redirect(uint16_t port);  // to this host
  Rule& translate_by(const PortTable& table);

 private:
  friend class Batch;
  template <class Fill>
  Rule& add(const char* name, Fill fill);
  void load_meta(uint32_t key, uint32_t into);
  void load_header(uint32_t base, uint32_t offset, uint32_t size, uint32_t into);
  void load_peer(Side side, uint8_t address_size);
  Rule& change_peers(const PeerSet& peers, uint32_t operation);
  Rule& has_port(Side side, uint16_t number);
  Rule& compare(Is is, const void* value, size_t size);
  Rule& address_in_header(Side side, const kernel::IpPrefix& prefix);
  void mask(const void* bits, size_t size);
  Rule& connection_has(uint32_t key, uint32_t bits, Is is);
  Rule& verdict(int32_t code, const std::string& chain);

  kernel::netlink::Message expressions_;
};

// Changes of one table that the kernel makes all at once, or not at all.
class Batch {
 public:
  Batch(uint8_t family, std::string table) : family_(family), table_(std::move(table)) {}

  void remove_table();  // if there is one
  void replace_table();  // with an empty one
  // The new table belongs to the socket that commits it: `nft flush ruleset` skips it, and it ends with that socket.
  // Needs Linux 5.12.
  void replace_owned_table();
  void add_chain(const std::string& name);
  void add_base_chain(const std::string& name, const std::string& type, uint32_t hook, int32_t priority);
  void add_rule(const std::string& chain, const Rule& rule);
  void add_commented_rule(const std::string& chain, const Rule& rule, const std::string& comment);
  // Before the rule with the handle `next`; 0: at the chain's end.
  void insert_rule(const std::string& chain, const Rule& rule, const std::string& comment, uint64_t next);
  void remove_rule(const std::string& chain, uint64_t handle);
  // Leaves out the addresses of the other size.
  void add_address_set(const std::string& name, uint8_t address_size, const std::vector<kernel::IpAddress>& addresses);
  void add_address(const std::string& set, const kernel::IpAddress& address);     // which it may have already
  void remove_address(const std::string& set, const kernel::IpAddress& address);  // which it must have
  void add_peer_set(const PeerSet& peers, std::chrono::milliseconds lifetime);
  void add_port_table(const PortTable& table);
  void add_entry(const std::string& table, const PortEntry& one);
  void remove_entry(const std::string& table, const PortEntry& one);

 private:
  friend class Netfilter;
  kernel::netlink::Message& begin(uint16_t type, uint16_t flags);
  void entry(const std::string& table, const PortEntry& entry, bool add);
  void address_element(const std::string& set, const kernel::IpAddress& address, uint16_t type, uint16_t flags);

  uint8_t family_;
  std::string table_;
  std::vector<kernel::netlink::Message> messages_;
};

// Of the network namespace in which it was opened. Keep it: closing one waits for the kernel to free what was deleted.
// Needs CAP_NET_ADMIN. Calls block. One thread at a time.
class Netfilter {
 public:
  static Result<Netfilter> open();

  Result<> commit(Batch batch);
  Result<std::vector<ListedChain>> chains();  // of all tables
  Result<std::vector<ListedRule>> rules(uint8_t family, const std::string& table);  // in each chain's order
  // The entries of an IPv4 table that is by address.
  Result<std::vector<PortEntry>> entries(uint8_t family, const std::string& table, const std::string& name);
  // A table that is made again gets another handle. 0: there is no such table.
  Result<uint64_t> table_handle(uint8_t family, const std::string& table);
  // A number that changes whenever anybody but this socket changes any table.
  Result<uint32_t> foreign_generation();
  // Forgets the tracked UDP flows to these ports. A sender that never pauses would stay with its old translation.
  Result<> forget_udp_flows(const std::vector<uint16_t>& ports);

 private:
  explicit Netfilter(kernel::netlink::Socket socket) : socket_(std::move(socket)) {}
  kernel::netlink::Socket socket_;
  uint32_t commits_ = 0;
};

}  // namespace steppe::netfilter
