#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "agent/client/floating/address_link.h"
#include "agent/client/floating/host_address.h"
#include "agent/client/floating/protocol/contest.h"
#include "init/base/log.h"
#include "init/io/scope.h"

namespace steppe::client {
class ContainerHost;
}
namespace steppe::schema {
class AddressObservation;
}

namespace steppe::floating {

// An allocation that the servers have granted the address. Its progress takes no account of listeners.
struct Contender {
  std::shared_ptr<const schema::Allocation> alloc;
  Candidacy candidacy;
};

// Runs the Contest for one address, and makes the kernel follow it. Loop thread only.
class AddressHolder {
 public:
  struct Parts {
    io::Loop& loop;
    log::Logger logger;
    const client::ContainerHost& containers;
    std::function<std::vector<Contender>()> contenders;  // the highest first
    std::function<void()> stepped;
  };

  AddressHolder(Parts parts, const kernel::IpAddress& address) : parts_(std::move(parts)), address_(address) {}

  // Gives the address up and returns when no contender is left. At `stop` the address stays in the kernel.
  io::Task<void> run(std::stop_token stop);
  // The contenders may have changed.
  void wake() { wake_.set(); }

  const Contest& contest() const { return contest_; }
  bool has_stepped() const { return has_stepped_; }
  void describe(schema::AddressObservation& observation) const;

 private:
  io::Task<Result<>> contend(std::stop_token stop);
  io::Task<Result<>> step(AddressLink& link, io::Scope& scope);
  io::Task<Result<>> follow_link(AddressLink& link, const kernel::Fd& changes);
  io::Task<bool> ports_listen(std::vector<Forward> forwards);
  io::Task<void> watch_frames(const AddressLink& link, int fd, std::stop_token stop);
  io::Task<void> give_up();
  void hear(const AddressLink& link);
  void follow_phase(const AddressLink& link, io::Scope& scope);

  Parts parts_;
  const kernel::IpAddress address_;
  HostAddress host_{address_};
  Contest contest_;
  io::Event wake_{parts_.loop};
  std::stop_source relay_stop_;
  std::optional<MonoTime> first_listener_at_;
  std::string card_, problem_;
  std::string held_for_;  // an allocation's id, while the kernel has the address for it
  bool has_stepped_ = false;
};

}  // namespace steppe::floating
