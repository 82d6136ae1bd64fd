#pragma once

#include <map>
#include <string>

#include "agent/client/volumes/node_link.h"

namespace steppe::client {

// The disks and shares of the client's `mount` blocks. Each is offered as a host volume while it is mounted, and only then.
class NodeMounts {
 public:
  // By device: a mark of its last write, and its label then.
  using Labels = std::map<std::string, std::pair<std::string, std::string>>;

  explicit NodeMounts(NodeLink& node);

  // Mounts what is missing, again and again until `stop`. `settled` is set after the first round.
  io::Task<void> run(io::Event& settled, std::stop_token stop);
  void describe(schema::Node& node) const;

  // kUnavailable with the reason while it is not mounted. Requires a block of this name.
  io::Task<Result<drivers::Mount>> acquire(std::string name, std::stop_token stop);
  // The blocks that a container's bind of this host path would show a part of.
  std::vector<std::string> behind(const std::string& path) const;

 private:
  io::Task<void> keep_mounted(std::string name, io::Event& tried, std::stop_token stop);
  template <class F>
  auto guarded(const std::string& name, F work, std::stop_token stop) -> io::Task<std::invoke_result_t<F&>>;
  std::string mount_point(const std::string& name) const;
  io::Task<Result<>> mount(std::string name, std::stop_token stop);
  io::Task<Result<>> mount_disk(const std::string& name, std::stop_token stop);
  io::Task<Result<>> mount_share(const std::string& name, std::stop_token stop);

  NodeLink& node_;
  std::map<std::string, std::string> faults_;  // by name; "": it is mounted
  std::map<std::string, io::HangGuard> guards_;  // by name
  std::map<std::string, std::shared_ptr<Labels>> labels_;  // by name; for the one call that its guard runs
};

}  // namespace steppe::client
