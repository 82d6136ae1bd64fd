#pragma once

#include <map>
#include <optional>

#include "agent/machine/lease_follower.h"
#include "agent/machine/machine_api.h"
#include "agent/schema/machine.pb.h"

namespace steppe::machine_api {

// The machine that runs, for rollouts: by the same ways as an operator's verbs. Requires MachineApi::appliance().
class Appliance final : public Replaceable {
 public:
  explicit Appliance(MachineApi& api) : api_(api), downloads_(api.options_.directory) {}

  Done look(schema::MachineReportRequest& into, std::stop_token stop) override;
  io::Task<bool> on_trial() override;
  io::Task<std::string> failed_start() override;
  Done stage(const schema::Lease& lease, std::stop_token stop) override;
  Done write_ahead(const schema::Lease& lease, std::stop_token stop) override;
  Done revert(std::stop_token stop) override;
  Done reboot(std::string why) override;
  io::Task<void> excuse(std::string digest) override;
  const ProfileStore* profiles() override { return &profiles_; }
  machine::ConfigTrial trial_standard() override { return api_.witness().standard(); }
  io::Task<void> settings_changed() override;
  io::Task<endpoint::Outcome<std::vector<Extension>>> extensions_of(std::string image) override;
  images::Downloads& downloads() override { return downloads_; }
  Done rebuild(delta::Paths paths, Bytes size, std::stop_token stop) override;
  Done keep_extension(std::string path, std::stop_token stop) override;
  std::string extension_file(const std::string& digest) const override;
  Done mount_extensions(std::stop_token stop) override;

 private:
  MachineApi& api_;
  const ProfileStore profiles_{api_.options_.root + "/"};
  images::Downloads downloads_;
  std::map<std::string, std::vector<std::string>> kept_extensions_;  // digests by name, at the last look
  // A listing hashes each image twice, while the machine is without work. So the look that follows stage() takes its one.
  std::optional<schema::MachineSlotsReply> staged_slots_;
};

}  // namespace steppe::machine_api
