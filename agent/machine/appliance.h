#pragma once

#include "agent/machine/lease_follower.h"
#include "agent/machine/machine_api.h"

namespace steppe::machine_api {

// The machine that runs, for rollouts: by the same ways as an operator's verbs. Requires MachineApi::appliance().
class Appliance final : public Replaceable {
 public:
  explicit Appliance(MachineApi& api)
      : api_(api),
        received_(api.options_.directory + "/leased"),
        extension_(api.options_.directory + "/leased-extension") {}

  Done look(schema::MachineReportRequest& into, std::stop_token stop) override;
  io::Task<bool> on_trial() override;
  io::Task<std::string> failed_start() override;
  io::Task<endpoint::Outcome<uint64_t>> receive(const schema::Lease& lease, uint64_t offset, std::string data) override;
  io::Task<std::string> read(std::string digest, uint64_t offset, size_t most) override;
  io::Task<void> forget_received() override;
  Done stage(const schema::Lease& lease, std::stop_token stop) override;
  Done revert(std::stop_token stop) override;
  Done reboot(std::string why) override;
  io::Task<endpoint::Outcome<std::vector<Extension>>> extensions_of(std::string image) override;
  io::Task<endpoint::Outcome<uint64_t>> receive_extension(Extension which, uint64_t offset, std::string data) override;
  Done keep_extension(Extension received, std::stop_token stop) override;
  Done mount_extensions(std::stop_token stop) override;

 private:
  MachineApi& api_;
  images::Store received_, extension_;
};

}  // namespace steppe::machine_api
