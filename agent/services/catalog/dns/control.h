#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "agent/services/catalog/dns/table.h"
#include "agent/services/catalog/dns/topics.h"
#include "init/frame/frame.h"
#include "init/io/stream.h"
#include "init/sys/kernel/fd.h"
#include "init/sys/kernel/ip_prefix.h"

// What an agent and the DNS process say to each other: a stream of frames, cut into the packets of a Unix socket. The
// two may be of different releases, so numbers are only added, and a reader skips the verbs and fields that it lacks.
//
//   on a new connection, the process sends   kPort for each that it serves, kHeldPort for each that it holds, kSync
//                                            kFailure                          instead, if it cannot start
//   the agent sends, at any time             kSettings; kPort; kClose
//                                            kHeldPort                         only to a process of its own release
//                                            kRecord... kSet                   replaces one set
//                                            kBegin (kRecord... kSet)... kEnd  replaces the table, at kEnd
//                                            kSync                             is sent back when all before it is done
//   on an edge node, the process sends       kWant                             for a topic that was asked for
namespace steppe::dns {

enum class Verb : uint8_t {
  kSync = 1,
  kSettings,
  kPort,
  kClose,
  kRecord,
  kSet,
  kBegin,
  kEnd,
  kHeldPort,
  kWant,
  kFailure
};

struct Settings {
  std::vector<std::string> upstreams = {};      // the host's name servers
  std::vector<std::string> bridge_servers = {};  // addresses of bridges on which the host has a name server of its own
  std::vector<kernel::IpPrefix> task_subnets = {};
  uint16_t http_port = 0;
  bool outlives_agent = false;
  bool on_demand = false;  // The table is complete only for `topics`.
  topic::Set topics = {};

  bool operator==(const Settings&) const = default;
};

// Whether that address is the node's own loopback, or a task's.
bool is_local(const std::vector<kernel::IpPrefix>& task_subnets, std::string_view ip);

// Where an agent asks for DNS. Port 0 is any.
struct Place {
  std::string ip;
  uint16_t port = 0;

  auto operator<=>(const Place&) const = default;
};

// Its TCP and UDP sockets. A port without the second is the agent's to serve. The process only holds it open, so that
// connections wait in its backlog while no agent runs.
struct Port {
  uint16_t number = 0;
  kernel::Fd listener = {}, datagram = {};

  bool only_held() const { return !datagram; }
};

inline constexpr std::string_view kHostNetworkAddress = "127.0.0.86";  // the name server of tasks without a bridge

std::string encode(Verb verb);
std::string encode(const Settings& settings);
std::string encode_failure(std::string_view reason);
std::string encode_close(const Place& place);
std::string encode_set(std::string_view id, const std::vector<Record>& records);

// A decoded frame. Only the members of its verb are set.
struct Command {
  Verb verb = {};
  Settings settings = {};
  Place place = {};
  Port port = {};
  Record record = {};
  std::string set_id = {};
  std::string wanted = {};
  std::string failure = {};
};
// Takes the first frame off `bytes`. kUnavailable: it is not whole yet.
Result<Command> take_command(std::string_view& bytes);

// One end of a connection. One sender and one receiver at a time; after an error it is useless. Loop thread only.
class Control {
 public:
  Control(io::Loop& loop, kernel::Fd connection) : loop_(loop), connection_(std::move(connection)) {}

  io::Task<Result<>> send(std::string frames, io::Deadline deadline, std::vector<int> descriptors = {});
  io::Task<Result<>> send_port(const Place& place, const Port& port, io::Deadline deadline);
  // Never waits, so it may be called beside a sender of single frames. It fails if the socket is full.
  Result<> send_want(std::string_view wanted);
  // kUnavailable: the other end has gone.
  io::Task<Result<Command>> receive(io::Deadline deadline);

  int fd() const { return connection_.get(); }

 private:
  io::Task<Result<>> read_packet(io::Deadline deadline);

  io::Loop& loop_;
  kernel::Fd connection_;
  std::string received_;
  size_t taken_ = 0;
  std::deque<kernel::Fd> descriptors_;
};

}  // namespace steppe::dns
