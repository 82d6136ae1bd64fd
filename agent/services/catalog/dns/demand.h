#pragma once

#include <map>
#include <string>

#include "agent/services/catalog/dns/control.h"

namespace steppe::dns {

// Tells an edge node's agent which topics are asked for, and holds queries while it fetches them. Loop thread only.
class Demand {
 public:
  // Both outlive it.
  Demand(io::Loop& loop, const Settings& settings) : loop_(loop), settings_(settings) {}

  // Takes null when the agent has gone.
  void attach(Control* agent);
  void settings_changed() { changed_.pulse(); }

  // Notes a use of the topic. Both return whether the table is complete for it.
  bool use(const std::string& name);
  // Waits only for a few seconds after the first use, so that an offline node does not delay each query.
  io::Task<bool> wait_for(std::string name, std::stop_token stop);

 private:
  io::Loop& loop_;
  const Settings& settings_;
  Control* agent_ = nullptr;
  std::map<std::string, MonoTime> reported_;
  io::Event changed_{loop_};
};

}  // namespace steppe::dns
