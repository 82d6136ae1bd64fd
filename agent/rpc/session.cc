#include "agent/rpc/session.h"

#include "agent/rpc/session_core.h"

namespace steppe::rpc {

Session::Session(io::Loop& loop, std::unique_ptr<io::Stream> connection, Side side, SessionLimits limits, Serve serve)
    : core_(std::make_unique<Core>(loop, std::move(connection), side, limits, std::move(serve))) {}
Session::~Session() = default;

io::Task<Error> Session::run() { return core_->run(); }
io::Task<Result<std::unique_ptr<Channel>>> Session::open(std::string name, io::Deadline deadline) {
  return core_->open(std::move(name), std::move(deadline));
}
void Session::close(Duration grace) { core_->close(grace); }
bool Session::open_for_use() const { return core_->open_for_use(); }
bool Session::closed_in_order() const { return core_->closed_in_order(); }
size_t Session::channels() const { return core_->channels(); }
MonoTime Session::last_heard() const { return core_->last_heard(); }
void Session::on_heard(Heard heard) { core_->on_heard(std::move(heard)); }
const SessionCounters& Session::counters() const { return core_->counters(); }

}  // namespace steppe::rpc
