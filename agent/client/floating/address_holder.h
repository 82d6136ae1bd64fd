#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "agent/client/floating/address_link.h"
#include "agent/client/floating/contenders.h"
#include "agent/client/floating/host_address.h"
#include "init/base/log.h"
#include "init/io/scope.h"

namespace steppe::client {
class ContainerHost;
}
namespace steppe::schema {
class AddressObservation;
}

namespace steppe::floating {

// Runs the Contest for one address, and makes the kernel follow it. Loop thread only.
class AddressHolder {
 public:
  struct Parts {
    io::Loop& loop;
    log::Logger logger;
    const client::ContainerHost& containers;
    std::function<std::vector<Contender>()> contenders;  // the highest first, without regard to listeners
    std::function<void()> stepped;
  };

  AddressHolder(Parts parts, const kernel::IpAddress& address) : parts_(std::move(parts)), address_(address) {}

  // Gives the address up and returns when no contender is left. At `stop` the address stays in the kernel.
  io::Task<void> run(std::stop_token stop);
  // The contenders may have changed.
  void wake() { wake_.set(); }

  const Contest& contest() const { return contest_; }
  bool is_held_for(const std::string& alloc_id) const { return held_for_.contains(alloc_id); }
  bool has_stepped() const { return has_stepped_; }
  void describe(schema::AddressObservation& observation) const;

 private:
  io::Task<Result<>> contend(std::stop_token stop);
  io::Task<Result<>> step(AddressLink& link, io::Scope& scope);
  io::Task<Result<>> follow_link(AddressLink& link, const kernel::Fd& changes);
  io::Task<std::vector<Contender>> examine_contenders(const LocalNetwork& network);
  io::Task<bool> ports_listen(std::string alloc_id, std::vector<Forward> forwards);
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
  std::map<std::string, MonoTime> first_listener_at_;  // by allocation
  std::string card_, problem_;
  std::vector<Card> other_cards_;
  std::set<std::string> held_for_;  // the allocations that get new connections
  bool has_stepped_ = false;
};

}  // namespace steppe::floating
