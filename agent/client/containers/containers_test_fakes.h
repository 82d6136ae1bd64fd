#pragma once

#include <fcntl.h>

#include <fstream>
#include <set>

#include "agent/client/containers/node_images.h"
#include "agent/client/containers/node_networks.h"
#include "drivers/api/container_config.h"

namespace steppe::client::test {

class FakeImages final : public NodeImages {
 public:
  io::Task<Result<Image>> pull(const Request& request, std::stop_token) override {
    request.emit_event("Downloading image " + request.config.image);
    if (!answer.ok()) co_return answer.error();
    users.insert(request.alloc_id);
    co_return Image{{"/layers/1", "/layers/2"}, {.command = {"serve"}}};
  }

  io::Task<void> release_images(std::string alloc_id) override {
    users.erase(alloc_id);
    co_return;
  }
  io::Task<void> keep_ways_back(std::map<std::string, std::string>) override { co_return; }

  Result<> answer;
  std::set<std::string> users;
};

// Has the namespace of one group.
class FakeNetworks final : public NodeNetworks {
 public:
  io::Task<Result<>> attach_group(const schema::Allocation&) override {
    attached = attached || answer.ok();
    co_return answer;
  }

  bool has_group_network(const schema::Allocation&) const override { return attached; }
  Addresses addresses(const std::string&, const std::string&) const override { return attached ? given : Addresses(); }

  io::Task<Result<Joined>> join_container(const Request&, drivers::Container container) override {
    if (!answer.ok()) co_return answer.error();
    ++joins;
    container.hostname = "in-group";
    co_return Joined{attached ? "group" : "", std::move(container)};
  }

  io::Task<Result<Joined>> join_process(const Request& request, drivers::Capabilities) override {
    if (!answer.ok()) co_return answer.error();
    ++joins;
    if (attached) std::ofstream(request.task_dir + "/" + kResolvConfPath) << "nameserver 172.26.64.1\n";
    co_return Joined{attached ? "group" : "", std::nullopt, attached};
  }

  Result<kernel::Fd> network_namespace(const std::string&) const override {
    return kernel::Fd(::open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC));
  }

  io::Task<void> release_networks(std::string) override {
    attached = false;
    co_return;
  }

  Result<> answer;
  Addresses given{"eth0", "172.26.64.2", ""};
  bool attached = false;
  int joins = 0;
};

}  // namespace steppe::client::test
