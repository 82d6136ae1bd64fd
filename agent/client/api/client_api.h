#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "agent/client/api/host_reading.h"
#include "agent/client/client.h"
#include "agent/client/api/file_view.h"
#include "agent/client/api/usage.h"
#include "agent/endpoint/dispatcher.h"

namespace steppe::client {

// The methods that this node answers about its allocs: Allocations.*, FileSystem.*, ClientStats.*. Loop thread of the
// client. Outlives every call; the client may not know an alloc (404), or not yet have its directory (404).
class ClientApi {
 public:
  ClientApi(Client& client, io::Loop& loop);

  bool remote_exec = true;  // false: client.disable_remote_exec
  bool holds_logs = false;  // whether executors may keep output in memory (logs.write_interval)

  // Adds the handlers. Before the first call; the dispatcher must not be called after this object is gone.
  void serve(endpoint::Dispatcher& dispatcher);

 private:
  using Call = endpoint::Call;
  endpoint::Outcome<AllocRunner*> find(const std::string& id, const Call& call);
  endpoint::Outcome<AllocRunner*> find_with_files(const std::string& id, const Call& call);

  io::Task<endpoint::Outcome<>> restart(const schema::AllocRestartRequest& request, const Call& call, schema::GenericReply& reply);
  io::Task<void> await_restart(std::string alloc_id, std::map<std::string, uint64_t> attempts_before, io::Deadline deadline);
  io::Task<endpoint::Outcome<>> signal(const schema::AllocSignalRequest& request, const Call& call, schema::GenericReply& reply);
  io::Task<endpoint::Outcome<>> set_pause(const schema::AllocPauseRequest& request, const Call& call,
                                          schema::GenericReply& reply);
  io::Task<endpoint::Outcome<>> get_pause(const schema::AllocStatsRequest& request, const Call& call,
                                          schema::AllocPauseStateReply& reply);
  io::Task<endpoint::Outcome<>> stats(const schema::AllocStatsRequest& request, const Call& call, schema::AllocStatsReply& reply);
  io::Task<endpoint::Outcome<>> collect(const schema::AllocGarbageCollectRequest& request, const Call& call, schema::GenericReply& reply);
  io::Task<endpoint::Outcome<>> collect_all(const schema::ClientGarbageCollectRequest& request, const Call& call, schema::GenericReply& reply);
  io::Task<endpoint::Outcome<>> node_stats(const schema::ClientStatsRequest& request, const Call& call, schema::ClientStatsReply& reply);
  io::Task<endpoint::Outcome<>> list(const schema::FsListRequest& request, const Call& call, schema::FsListReply& reply);
  io::Task<endpoint::Outcome<>> stat(const schema::FsStatRequest& request, const Call& call, schema::FsStatReply& reply);
  io::Task<endpoint::Outcome<>> read(const schema::FsReadRequest& request, const Call& call, endpoint::Stream& stream);
  io::Task<endpoint::Outcome<>> stream(const schema::FsReadRequest& request, const Call& call, endpoint::Stream& stream);
  io::Task<endpoint::Outcome<>> logs(const schema::FsLogsRequest& request, const Call& call, endpoint::Stream& stream);
  io::Task<void> write_logs(std::string alloc_id, std::string task, Duration lasting);
  io::Task<void> keep_writing_logs(std::string alloc_id, std::string task, std::stop_token stop);
  io::Task<endpoint::Outcome<>> exec(const schema::AllocExecRequest& request, const Call& call, endpoint::Stream& stream);
  io::Task<endpoint::Outcome<>> port_forward(const schema::PortForwardRequest& request, const Call& call, endpoint::Stream& stream);
  io::Task<endpoint::Outcome<>> relay(const schema::PortForwardRequest& request, const Call& call, endpoint::Stream& stream);

  Client& client_;
  io::Loop& loop_;
  UsageMeter meter_;
  HostReader host_reader_{loop_};
  std::optional<HostSample> host_before_;
};

// Carries one exec session over `stream` until the command has ended or the peer is gone. Exposed for tests. Once it has
// ended, whoever keeps its outputs open without writing is waited for no longer than `quiet`.
io::Task<endpoint::Outcome<>> run_exec(io::Loop& loop, drivers::ExecSession& session, bool tty, endpoint::Stream& stream,
                                       io::Deadline deadline, Duration quiet = std::chrono::seconds(2));

}  // namespace steppe::client
