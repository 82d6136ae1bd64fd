#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "init/io/stream.h"
#include "tests/sim/sim_loop.h"

namespace steppe::sim {

// What happens on the way between hosts. Streams keep their promise whatever happens: what is lost comes later, in order.
struct Weather {
  Duration latency = std::chrono::microseconds(200);
  Duration jitter = std::chrono::microseconds(300);
  uint32_t loss_per_million = 0;  // of pieces: a stream's comes after kResend, a datagram never
  uint32_t duplicates_per_million = 0;  // of datagrams
  uint32_t resets_per_million = 0;  // of pieces: the stream ends for both
};

// Hosts and the links between them, on one simulated loop. All chance comes from the loop's Rng: the same seed gives the
// same traffic. A cut link carries nothing in its direction; streams over it wait, as TCP does, until their users give up.
class SimNetwork {
 public:
  static constexpr Duration kResend = std::chrono::milliseconds(200);
  static constexpr size_t kWindow = 256 << 10;  // bytes of a stream that are under way or unread

  explicit SimNetwork(SimLoop& loop) : loop_(loop) {}
  ~SimNetwork();

  // The network as the host of this IP address has it. Outlived by the SimNetwork.
  std::unique_ptr<io::Network> host(std::string ip);

  void cut(const std::string& from, const std::string& to) { cuts_.insert({from, to}); }
  void cut_both(const std::string& a, const std::string& b) {
    cut(a, b);
    cut(b, a);
  }
  void mend(const std::string& from, const std::string& to) { cuts_.erase({from, to}); }
  void heal() { cuts_.clear(); }
  // The host's processes are gone with their listeners and streams; whatever still runs of them reaches nobody. The others are
  // told, or, when the power went, hear nothing until the host is back.
  enum class End : uint8_t { kReset, kSilence };
  void end_processes(const std::string& ip, End how = End::kReset);

  Weather weather;
  uint64_t pieces() const { return pieces_; }

 private:
  friend class SimHost;
  friend class SimStream;
  friend class SimListener;
  friend class SimDatagrams;
  struct Half;  // one direction of a stream
  struct ById {
    bool operator()(const std::shared_ptr<Half>& a, const std::shared_ptr<Half>& b) const;
  };
  struct Accepts;  // a listening address
  struct Inbox;  // a datagram socket

  bool passes(const std::string& from, const std::string& to) const { return !cuts_.contains({from, to}); }
  Duration travel();
  bool strikes(uint32_t per_million);
  void push(const std::shared_ptr<Half>& half);
  void deliver(const std::shared_ptr<Half>& half);

  SimLoop& loop_;
  std::set<std::pair<std::string, std::string>> cuts_;
  std::map<std::string, std::shared_ptr<Accepts>> listeners_;  // by address
  std::map<std::string, std::weak_ptr<Inbox>> inboxes_;
  std::set<std::shared_ptr<Half>, ById> halves_;
  std::map<std::string, uint64_t> lives_;  // of each host: how often its processes have ended
  uint64_t next_half_ = 0;
  uint16_t next_port_ = 32768;
  uint64_t pieces_ = 0;
};

}  // namespace steppe::sim
