#pragma once

// Three servers and five or more clients of the product on a simulated network, with real image files. Only what is below an
// agent is a model: slots and restarts. The last three nodes are the servers' machines, and go down with them.

#include <gtest/gtest.h>

#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "agent/machine/lease_follower.h"
#include "agent/os/images/store.h"
#include "tests/cluster/nodes.h"

namespace steppe::rollout_sim {

// A signed image's bytes; `signer` 0 is the one that the machines trust, and -1 is nobody.
struct ImageOptions {
  std::string version = "2.0";
  int signer = 0;
  uint64_t security_version = 1;
  bool arm64 = false;
  size_t padding = 600'001;
  std::string extension;  // the bytes of one that it names
  std::string content;  // follows the padding
};
std::string make_image(const ImageOptions& options);
std::string digest_of(const std::string& bytes);

class Rack;

class RackMachine final : public machine_api::Replaceable {
 public:
  RackMachine(Rack& rack, size_t number);

  void power_on();
  void power_off(cluster::End how, Duration for_how_long);

  Done look(schema::MachineReportRequest& into, std::stop_token stop) override;
  io::Task<bool> on_trial() override;
  io::Task<std::string> failed_start() override { co_return "Kernel panic - not syncing\n"; }
  Done stage(const schema::Lease& lease, std::stop_token stop) override;
  Done write_ahead(const schema::Lease& lease, std::stop_token stop) override;
  Done revert(std::stop_token stop) override;
  Done reboot(std::string why) override;
  io::Task<endpoint::Outcome<std::vector<Extension>>> extensions_of(std::string image) override;
  images::Downloads& downloads() override { return downloads_; }
  Done rebuild(delta::Paths paths, Bytes size, std::stop_token stop) override;
  Done keep_extension(std::string path, std::stop_token stop) override;
  std::string extension_file(const std::string& digest) const override { return file_of(digest); }
  Done mount_extensions(std::stop_token) override { co_return endpoint::Outcome<>(); }
  io::Task<void> excuse(std::string digest) override;
  const machine_api::ProfileStore* profiles() override { return &profiles_; }
  machine::ConfigTrial trial_standard() override { return {}; }
  io::Task<void> settings_changed() override;

  struct Slot {
    std::string version = "1.0", digest = "first";
    std::vector<Extension> extensions;
  };
  cluster::SimNode node;
  cluster::SimServer* server = nullptr;
  Slot runs, next, before;
  std::vector<std::string> refused, extensions;
  std::string product = "usual", arch = "x86-64";
  enum class Trial : uint8_t { kPasses, kFails, kHangs } trial = Trial::kPasses;
  int boots = 0;
  std::string crash;  // why its last start ended, if by a crash
  std::string written_ahead;  // the digest, until the next start
  bool was_proven = false;  // when it was written
  bool locked = false;  // A task holds its update lock.
  bool metered = false;  // its uplink
  machine_api::LeaseFollower* follower = nullptr;  // of the last start
  bool ignores_staged = false;  // Its loader keeps to the image that runs.
  bool garbles = false;  // what it passes on
  uint64_t received = 0;  // bytes, ever
  bool has_a_file() { return !downloads_.list(images::Downloads::Kind::kImage).empty(); }
  std::optional<std::vector<std::string>> chosen;  // the extensions that it uses, unless it uses all
  std::string file_of(const std::string& digest) const;  // of an image in a slot, or of an extension
  std::string settings() const;  // from profiles, as they are in force
  std::string own_settings;  // count from the next boot
  std::string cannot_bear = "bad";  // Settings with this word fail their trial.
  int bad_trials = 0;

 private:
  struct WatchedDownloads final : images::Downloads {
    WatchedDownloads(RackMachine& owner, const std::string& directory) : Downloads(directory), machine(owner) {}
    endpoint::Outcome<uint64_t> write(const File& file, uint64_t offset, ByteView data) override;
    std::string read_so_far(const std::string& prefix, uint64_t offset, size_t most) override;
    RackMachine& machine;
  };

  io::Task<Result<std::vector<kernel::Fd>>> take_locks() const;
  io::Task<void> follow(std::shared_ptr<cluster::SimNode::Program> program);
  void start_machine_service();
  void judge_settings_later();

  Rack& rack_;
  const std::string root_;
  const machine_api::ProfileStore profiles_{root_};
  WatchedDownloads downloads_;
  MonoTime good_at_;
};

class Rack {
 public:
  explicit Rack(uint64_t seed, size_t count = 5, cluster::Ledger* ledger = nullptr);
  ~Rack();

  template <endpoint::Method M>
  auto call(const typename endpoint::Messages<M>::Request& request) {
    cluster::SimServer* leader = servers.wait_for_leader(std::chrono::minutes(30));
    STEPPE_ASSERT(leader != nullptr);
    return leader->call<M>(request);
  }
  state::Snapshot snapshot() { return servers.wait_for_leader(std::chrono::minutes(30))->replica().snapshot(); }
  endpoint::Outcome<> upload(const std::string& bytes);
  endpoint::Outcome<schema::ImagePublishReply> publish(const std::string& bytes);
  endpoint::Outcome<schema::RolloutReply> start(schema::RolloutSpec spec = {});  // of 2.0 unless it says
  schema::RolloutReply status();
  // Runs until `done`, which is asked every simulated second, as is `watch`. False after six hours.
  bool run_until(const std::function<bool(const schema::RolloutReply&)>& done);
  schema::RolloutReply run_to_rest();  // until it is over, or paused with nobody's turn under way
  void run_job(const schema::Job& job, size_t instances);
  size_t running(const std::string& job) const;
  cluster::SimServer::Options options_of(const cluster::SimServer& server) const;

  const std::filesystem::path folder;
  cluster::SimServers servers;
  cluster::Ground ground;
  std::vector<std::unique_ptr<RackMachine>> machines;
  std::function<void()> watch = [] {};
  std::set<std::string> may_stay{"every"};  // the jobs that may still run when their machine reboots
  Duration reboot_time = std::chrono::seconds(20);
  bool ending = false;
  // The one link over which all machines get images from the servers.
  struct Uplink {
    uint64_t bytes_a_second = 1 << 30;
    uint64_t carried = 0;
    MonoTime free_at;
  } uplink;
};

schema::Job job_of(const std::string& id, const std::string& type, int64_t count);
// Returns "eligible", or "ineligible" and the reasons.
std::string held_by(Rack& rack, size_t machine);
endpoint::Outcome<schema::NodeUpdateReply> set_eligibility(Rack& rack, size_t machine, const std::string& to);

}  // namespace steppe::rollout_sim
