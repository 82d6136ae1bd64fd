#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace steppe::dns {

// What DNS knows of one service instance, one node or one virtual address. Its texts are in lower case.
struct Record {
  // The numbers of both enums are part of the control protocol.
  //   kTask      a task of this node. `name` is its address, and `tags` are the networks of groups that stay together
  //   kPeer      the address of such a group. `name` is "NETWORK/NAME"
  //   kDeclared  a job of `space` declares the service `name`
  enum class Kind : uint8_t { kService = 0, kNode = 1, kVirtual = 2, kTask = 3, kPeer = 4, kDeclared = 5 };
  // Among the instances of one name, only those of the first origin that has any are answered.
  enum class Origin : uint8_t { kJob = 0, kApi = 1, kAgent = 2, kServerList = 3 };

  Kind kind = Kind::kService;
  Origin origin = Origin::kJob;
  bool healthy = true;
  bool needs_namespace = false;  // it is found only by a name that gives its namespace
  uint16_t port = 0, weight = 1;
  std::string name = {};
  std::string address = {};  // an IP address or a host's name
  std::string other_address = {};  // a tagged IP address of the other family
  std::string space = {};
  std::string datacenter = {};  // empty: any
  std::string tags = {};  // with a line break after each
  bool node_local = false;  // only this node and its tasks reach the address
  bool asks_networks_in_turn = false;  // kTask: only the first of its networks that has a name answers
  bool is_internal = false;  // kTask: its queries are not forwarded
  std::vector<std::string> upstreams = {};  // kTask: get its queries in place of the host's name servers

  bool operator==(const Record&) const = default;
};

// Records in the sets of the catalogue, indexed by name and by address. A change costs what it touches. Pure.
class Table {
 public:
  Table() = default;
  Table(Table&&) = default;
  Table& operator=(Table&&) = default;

  // Replaces the set. One without records is removed.
  void put(const std::string& id, std::vector<Record> records);

  // Valid until the next put().
  std::vector<const Record*> named(Record::Kind kind, std::string_view name) const;
  // The node with that address, or else one of the services. Null: none.
  const Record* at_address(std::string_view address) const;

 private:
  // The views point into `sets_`.
  using Index = std::multimap<std::pair<Record::Kind, std::string_view>, const Record*>;
  struct Entry {
    Record record;
    Index::iterator by_name = {}, by_address = {};
  };

  std::map<std::string, std::vector<Entry>> sets_;
  Index by_name_, by_address_;
};

}  // namespace steppe::dns
