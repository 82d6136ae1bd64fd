#include "tests/cluster/sim_networks.h"

namespace steppe::cluster {
namespace {

Error not_simulated() { return {Code::kUnsupported, "not in simulation"}; }

class GroupNetworks final : public client::NodeNetworks {
 public:
  io::Task<Result<>> attach_group(const schema::Allocation&) override { co_return Result<>(); }
  bool has_group_network(const schema::Allocation&) const override { return true; }
  Addresses addresses(const std::string&, const std::string&) const override { return {}; }
  io::Task<Result<Joined>> join_container(const Request&, drivers::Container) override { co_return not_simulated(); }
  io::Task<Result<Joined>> join_process(const Request&, drivers::Capabilities) override { co_return Joined(); }
  Result<kernel::Fd> network_namespace(const std::string&) const override { return not_simulated(); }
  io::Task<void> release_networks(std::string) override { co_return; }
};

class SilentStream final : public io::Stream {
 public:
  io::Task<Result<size_t>> read(ByteSpan, io::Deadline) override { co_return size_t{0}; }
  io::Task<Result<>> write(ByteView, io::Deadline) override { co_return Result<>(); }
  Result<> shutdown_write() override { return {}; }
  io::Address peer() const override { return {}; }
};

class AnsweringNetwork final : public io::Network {
 public:
  AnsweringNetwork(io::Loop& loop, Rng& rng) : loop_(loop), rng_(rng) {}

  io::Task<Result<std::unique_ptr<io::Stream>>> connect(io::Address, io::Deadline deadline) override {
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop_, std::chrono::milliseconds(rng_.below(1000)), deadline.stop));
    co_return std::unique_ptr<io::Stream>(std::make_unique<SilentStream>());
  }
  Result<std::unique_ptr<io::Listener>> listen(const io::Address&) override { return not_simulated(); }
  Result<std::unique_ptr<io::DatagramSocket>> bind_datagram(const io::Address&) override { return not_simulated(); }

 private:
  io::Loop& loop_;
  Rng& rng_;
};

}  // namespace

std::unique_ptr<client::NodeNetworks> make_group_networks() { return std::make_unique<GroupNetworks>(); }

std::unique_ptr<io::Network> make_answering_network(io::Loop& loop, Rng& rng) {
  return std::make_unique<AnsweringNetwork>(loop, rng);
}

}  // namespace steppe::cluster
