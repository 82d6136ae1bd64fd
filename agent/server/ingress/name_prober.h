#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "agent/endpoint/caller.h"
#include "agent/schema/ingress.pb.h"
#include "agent/server/core/core.h"
#include "init/io/stream.h"

namespace steppe::ingress {

// Where the ingress runs.
struct Place {
  std::string alloc_id, node_id, node_name;
  io::Address https;
  friend bool operator==(const Place&, const Place&) = default;
};

std::optional<Place> place_of_ingress(const catalog::Catalog& catalog);

struct OrderFailure {
  std::string type, text;
};
// Returns for each host why Caddy's last attempt to get its certificate failed. `lines` are of its log, the oldest first.
std::map<std::string, OrderFailure> read_order_failures(const std::vector<std::string>& lines);

struct NamedNode {
  std::string name, address;
};
// Records in `probe` to which node a name leads. `named` is the cluster's node that has one of the `resolved` addresses.
// Without one, the name may still lead to a node that was removed. Any other address may be a router's or a CDN's, and
// is no problem.
void note_named_node(std::optional<NamedNode> named, std::span<const io::Address> resolved, const Place& place,
                     schema::IngressProbe& probe);

// Records in `probe` whether a name no longer leads where it did. `resolved` is empty if the name has no address. An
// address that has never been the ingress's may be a router's, and is not judged.
void note_resolved(std::span<const io::Address> resolved, bool is_ingress, schema::IngressProbe& probe);

// Looks at names as a visitor does: it asks the ingress for their certificates, and DNS for their addresses. Only
// evidence changes a result, so an ingress that the leader cannot reach has no missing certificates. Loop thread only.
class NameProber {
 public:
  NameProber(server::Core& core, endpoint::Caller& nodes, io::Network& network)
      : core_(core), nodes_(nodes), network_(network) {}

  // Sets the names to look at. A new one starts with the result that is given.
  void follow(const std::map<std::string, schema::IngressProbe>& names);
  void forget() { names_.clear(); }
  // Starts a look at some of the names that are due, unless one is under way.
  void start_round(const Place& place, io::Scope& tasks);

  schema::IngressProbe result(const std::string& host) const;
  // Rises when a result changes.
  uint64_t version() const { return version_; }

 private:
  struct Name {
    schema::IngressProbe probe;
    MonoTime due;
    Duration pause{};
  };
  using Probes = std::map<std::string, schema::IngressProbe>;

  io::Task<void> round(Place place, Probes probes, std::stop_token stop);
  io::Task<void> ask_for_certificate(Place place, std::string host, schema::IngressProbe& probe, std::stop_token stop);
  io::Task<void> ask_dns(Place place, std::string host, schema::IngressProbe& probe, std::stop_token stop);
  io::Task<void> read_failures(Place place, Probes& probes, std::stop_token stop);

  server::Core& core_;
  endpoint::Caller& nodes_;
  io::Network& network_;
  std::map<std::string, Name> names_;
  Place place_;
  bool is_in_round_ = false;
  uint64_t version_ = 0;
};

}  // namespace steppe::ingress
