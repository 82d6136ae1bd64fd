#pragma once

#include <set>

#include "agent/client/updates/downloads_ahead.h"
#include "agent/client/updates/fallback.h"
#include "agent/client/updates/preparation.h"

namespace steppe::client {

// The node's side of updates (agent/model/updates/protocol.h). It stands between the servers' list and the runners. A
// stop that waits is kept from its runner, and the successors from becoming runners, so none of their deadlines runs
// meanwhile. Neither is stored: the next agent fetches them again. Loop thread only.
class NodeUpdates {
 public:
  struct Owner {
    std::function<void(const std::string&)> changed;  // describe() has news of this allocation
    std::function<void(std::unique_ptr<schema::Allocation>)> admit;  // a successor may start
  };

  // `scope` is joined before this is destroyed.
  NodeUpdates(DownloadParts parts, const AllocRunners& allocs, io::Scope& scope, Owner owner)
      : parts_(parts), allocs_(allocs), scope_(scope), owner_(std::move(owner)) {}

  // Hands the servers' newer picture to its runner, unless it is a stop that waits.
  void deliver(AllocRunner& runner, std::unique_ptr<schema::Allocation> alloc);
  // Takes an allocation that has no runner if it must wait for a stop, and returns it otherwise. The pictures of those
  // that have runners must be delivered first.
  std::unique_ptr<schema::Allocation> hold_if_successor(std::unique_ptr<schema::Allocation> alloc);
  // Acts on all that was delivered, once the node has the servers' whole list.
  void follow_servers(const std::set<std::string>& listed);
  // Comes before the runner is destroyed.
  void forget(const std::string& alloc_id);

  void describe(schema::Allocation& status) const;
  // Evicts unused artifacts while more than `threshold` percent of the disk are in use. Notes what each instance needs
  // for going back, so it comes before allocations are collected.
  io::Task<void> sweep(double threshold);
  ArtifactFetcher::Instances instances() const;
  DownloadsAhead& ahead() { return ahead_; }

 private:
  bool waits_for(const schema::Allocation& successor, const Preparation& preparation) const;
  bool is_held_back(const schema::Allocation& successor) const;
  void admit_successors();
  void end_preparation(const std::string& alloc_id);
  io::Task<void> run(std::shared_ptr<Preparation> preparation) const;

  const DownloadParts parts_;
  const AllocRunners& allocs_;
  io::Scope& scope_;
  const Owner owner_;
  std::map<std::string, std::shared_ptr<Preparation>> preparations_;  // by allocation
  std::map<std::string, std::shared_ptr<const schema::Allocation>> successors_;  // by id
  DownloadsAhead ahead_{parts_, scope_};
};

}  // namespace steppe::client
