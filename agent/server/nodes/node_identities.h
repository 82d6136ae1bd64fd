#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::schema {
class Node;
class NodeHello;
class NodeWelcome;
}  // namespace steppe::schema

// Which machine is which node (decision 0046). A node's secret lies on its disk, and so does every copy's. Each start of an
// agent is a run, and one run at a time holds the id.
//
//   who registers                                           while the holder is
//                                                           gone      heard     neither yet
//   a known id, newly started on the holder's hardware      holds     holds     holds        a restart must not wait
//   a known id, a run that held it and lives                holds     holds     holds        the newer one is displaced
//   a known id: displaced, or from other hardware           holds     refused   waits
//   blank, of a node's name and hardware, with the key      is it     new node  waits
//   blank, of a name that an operator approved              is it     waits     waits
//
// Gone: down or disconnected. Heard: a heartbeat of it came after this run first asked.
namespace steppe::server {

// The leader's. A wait is 503 (kUnavailable), a refusal 409 (kExists).
class NodeIdentities {
 public:
  explicit NodeIdentities(Core& core) : core_(core) {}
  void add_methods(endpoint::Dispatcher& dispatcher);  // Node.Replace

  // Before `node` is registered, once it was admitted. Fills `welcome` where the machine is to be another node instead.
  io::Task<endpoint::Outcome<>> meet(const schema::Node& node, const schema::NodeHello& hello, const std::string& token,
                                     schema::NodeWelcome& welcome);
  // A heartbeat with the node's secret. kExists: another run holds the id, this one has to register again.
  endpoint::Outcome<> beat(const state::Snapshot& snapshot, const NodeId& id, const std::string& hello_bytes);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  enum class Holder : uint8_t { kGone, kHeard, kUnsure };
  struct Asker {
    MonoTime asked;
    bool heard = false;
  };

  Holder holder_of(const NodeId& id, const std::string& asker);
  std::optional<NodeId> former_self(const schema::Node& node, const schema::NodeHello& hello);
  Done succeed(const schema::Node& node, const schema::NodeHello& hello, schema::NodeWelcome& welcome);
  Done change_secret(NodeId id, const std::string& secret);
  Done hold(const schema::Node& node, const schema::NodeHello& hello);
  Done replace(const schema::NodeReplaceRequest& request, const endpoint::Call& call, schema::NodeReplaceReply& reply);

  Core& core_;
  std::map<std::pair<NodeId, std::string>, Asker> askers_;  // by the id that they ask for, and their run
};

// Of nodes that were purged or collected: who held them, and what was approved or noted for their return.
io::Task<endpoint::Outcome<>> forget_nodes(Core& core, std::vector<std::string> ids);

}  // namespace steppe::server
