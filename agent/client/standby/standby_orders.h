#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "agent/client/standby/copy_holders.h"
#include "agent/client/standby/home_copies.h"
#include "agent/client/volumes/move_orders.h"
#include "agent/client/volumes/volume_host.h"

namespace steppe::client {

// Carries out the leader's orders of agent/volumes/standby.h. An order that takes long goes on after its call has been
// answered with `pending`, and the leader repeats it to get the result. Loop thread of the client.
class StandbyOrders final : public VolumeHost::Extension {
 public:
  // Extends `host`, which outlives it.
  explicit StandbyOrders(VolumeHost& host) : node_(host.link()), copies_(host) { host.extend(*this); }

  void serve(endpoint::Dispatcher& dispatcher);
  HomeCopies& copies() { return copies_; }
  CopyHolders& holders() { return holders_; }

  io::Task<void> start() override;
  void describe(schema::Node& node) const override;
  io::Task<Result<>> seed(std::string space, schema::HomeData data, std::string path, std::stop_token stop) override {
    return copies_.seed(std::move(space), std::move(data), std::move(path), std::move(stop));
  }

 private:
  // This node's side of one refresh, failover or discard of an instance. A new id ends the one before.
  struct Errand {
    explicit Errand(io::Loop& loop) : answered(loop) {}

    std::string id;
    MonoTime used;
    std::stop_source stop;
    std::optional<HomeCopies::Moment> moment;
    std::optional<HomeCopies::Filling> filling;
    std::shared_ptr<MoveOrders::Pass> pass;
    uint64_t keep_free = 0;
    std::map<std::string, std::optional<schema::StandbyAnswer>> answers;  // by verb; absent while it is at work
    io::Event answered;
  };
  using Done = io::Task<Result<>>;

  io::Task<endpoint::Outcome<>> obey(const schema::StandbyOrder& order, const endpoint::Call& call,
                                     schema::StandbyAnswer& answer);
  io::Task<endpoint::Outcome<>> confirm(const schema::CopyQuestion& question, const endpoint::Call& call);
  std::shared_ptr<Errand> errand_for(const schema::StandbyOrder& order);
  void end_errand(const std::string& key);
  io::Task<void> carry_out(std::shared_ptr<Errand> errand, schema::StandbyOrder order);
  Done work(Errand& errand, const schema::StandbyOrder& order, schema::StandbyAnswer& answer);
  Done receive(Errand& errand, const schema::StandbyOrder& order);
  Done step_pass(Errand& errand, const schema::StandbyOrder& order, schema::StandbyAnswer& answer);
  io::Task<void> end_abandoned(std::stop_token stop);

  NodeLink& node_;
  HomeCopies copies_;
  CopyHolders holders_{node_, copies_.root()};
  std::map<std::string, std::shared_ptr<Errand>> errands_;  // by volumes::instance_key()
  io::Event has_errands_{node_.loop};
  bool started_ = false;
};

}  // namespace steppe::client
