#include "agent/services/catalog/dns/daemon.h"

#include <malloc.h>
#include <sys/stat.h>

#include "agent/services/catalog/dns/server.h"
#include "init/io/posix_net.h"
#include "init/io/posix_sockets.h"

namespace steppe::dns {
namespace {

constexpr Duration kLookAtSocketFile = std::chrono::milliseconds(500), kAgentLimit = std::chrono::minutes(1);

bool is_deleted(const kernel::Fd& file) {
  struct stat status{};
  return ::fstat(file.get(), &status) == 0 && status.st_nlink == 0;
}

class Daemon {
 public:
  Daemon(io::Loop& loop, Rng& rng) : loop_(loop), rng_(rng) {}

  bool outlives_agent() const { return sources_.settings.outlives_agent; }

  // Until the connection ends. A table that has come only in part is dropped.
  io::Task<Result<>> serve_agent(Control agent) {
    for (const auto& [place, served] : ports_)
      STEPPE_CO_TRY_VOID(co_await agent.send_port(place, served.port, io::Deadline::in(loop_, kAgentLimit)));
    // These come last, because an older agent would take their sockets for those of the next port.
    for (const auto& [place, port] : held_)
      STEPPE_CO_TRY_VOID(co_await agent.send_port(place, port, io::Deadline::in(loop_, kAgentLimit)));
    STEPPE_CO_TRY_VOID(co_await agent.send(encode(Verb::kSync), io::Deadline::in(loop_, kAgentLimit)));

    demand_.attach(&agent);
    const Result<> ended = co_await follow(agent);
    demand_.attach(nullptr);
    co_return ended;
  }

  io::Task<Result<>> follow(Control& agent) {
    for (Staged staged;;) {
      STEPPE_CO_TRY(Command command, co_await agent.receive({}));
      if (command.verb == Verb::kClose) co_await close_port(command.place);
      if (command.verb == Verb::kSync)
        STEPPE_CO_TRY_VOID(co_await agent.send(encode(Verb::kSync), io::Deadline::in(loop_, kAgentLimit)));
      STEPPE_CO_TRY_VOID(apply(std::move(command), staged));
    }
  }

  io::Task<void> drain() {
    held_.clear();
    draining_.request_stop();
    for (const auto& [place, served] : ports_) co_await served.scope->join();
  }

 private:
  struct Staged {
    std::vector<Record> records;
    std::optional<Table> table;
  };
  struct Served {
    Port port;
    std::unique_ptr<Server> server;
    std::unique_ptr<io::Scope> scope;
  };

  Result<> apply(Command command, Staged& staged) {
    Table& table = staged.table ? *staged.table : sources_.table;
    switch (command.verb) {
      case Verb::kSettings: configure(std::move(command.settings)); break;
      case Verb::kPort: return open_port(command.place, std::move(command.port));
      case Verb::kHeldPort: held_[command.place] = std::move(command.port); break;
      case Verb::kRecord: staged.records.push_back(std::move(command.record)); break;
      case Verb::kSet: table.put(command.set_id, std::exchange(staged.records, {})); break;
      case Verb::kBegin: staged.table.emplace(); break;
      case Verb::kEnd: replace_table(staged); break;
      default: break;
    }
    return {};
  }

  void configure(Settings settings) {
    sources_.settings = std::move(settings);
    sources_.demand = sources_.settings.on_demand ? &demand_ : nullptr;
    demand_.settings_changed();
  }

  void replace_table(Staged& staged) {
    if (!staged.table) return;

    sources_.table = *std::exchange(staged.table, std::nullopt);
    sources_.has_table.set();
    ::malloc_trim(0);
  }

  Result<> open_port(const Place& place, Port port) {
    if (ports_.contains(place)) return {};
    STEPPE_TRY(kernel::Fd listener, port.listener.duplicate());
    STEPPE_TRY(kernel::Fd datagram, port.datagram.duplicate());

    Served& served = ports_[place];
    served.port = std::move(port);
    served.server =
        std::make_unique<Server>(loop_, *network_, rng_, sources_, io::adopt_listener(loop_, listener.release()),
                                 io::adopt_datagram(loop_, datagram.release()));
    served.scope = std::make_unique<io::Scope>(loop_);
    served.scope->spawn(served.server->run(draining_.get_token(), served.scope->token()));
    return {};
  }

  io::Task<void> close_port(const Place& place) {
    held_.erase(place);
    const auto closed = ports_.extract(place);
    if (!closed) co_return;

    closed.mapped().scope->request_stop();
    co_await closed.mapped().scope->join();
  }

  io::Loop& loop_;
  Rng& rng_;
  const std::unique_ptr<io::Network> network_ = io::make_posix_network(loop_);
  Sources sources_{io::Event(loop_)};
  Demand demand_{loop_, sources_.settings};
  std::map<Place, Served> ports_;
  std::map<Place, Port> held_;
  std::stop_source draining_;
};

}  // namespace

// The agent that starts the process has connected before.
io::Task<void> serve_agents(io::Loop& loop, Rng& rng, kernel::Fd agents, kernel::Fd socket_file) {
  Daemon daemon(loop, rng);
  do {
    (void)co_await io::wait_ready(loop, agents.get(), io::Readiness::kReadable,
                                  io::Deadline::in(loop, kLookAtSocketFile));
    const Result<int> connection = io::accept_descriptor(agents.get());
    if (connection.ok()) (void)co_await daemon.serve_agent(Control(loop, kernel::Fd(*connection)));
  } while (daemon.outlives_agent() && !is_deleted(socket_file));

  agents.reset();
  co_await daemon.drain();
}

}  // namespace steppe::dns
