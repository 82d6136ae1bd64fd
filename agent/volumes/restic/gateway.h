#pragma once

#include <functional>
#include <optional>

#include "agent/http/server.h"
#include "agent/volumes/restic/program.h"

namespace steppe::restic {

// Does one step on a repository. A node asks the leader, and the leader asks the target.
using ObjectCall =
    std::function<io::Task<Result<schema::BackupObjectReply>>(schema::BackupObjectRequest, io::Deadline)>;

// Answers restic's REST protocol (version 2) for one repository by ObjectCalls. Loop thread.
class Gateway {
 public:
  // Only requests with this value in Authorization are served.
  Gateway(io::Loop& loop, Rng& rng, ObjectCall call, std::string authorization)
      : loop_(loop), rng_(rng), call_(std::move(call)), authorization_(std::move(authorization)) {}

  io::Task<http::Response> answer(http::Request request, std::stop_token stop);

  // restic would retry even a refusal, for a time that depends on its version. So the gateway waits out an outage itself,
  // and gives up at once on any other error: the token is stopped, and failure() has the cause.
  std::stop_source given_up;
  const std::optional<Error>& failure() const { return failure_; }

 private:
  using Answer = io::Task<Result<http::Response>>;

  io::Task<Result<schema::BackupObjectReply>> call(schema::BackupObjectRequest step, std::stop_token stop);
  Answer list(schema::BackupObjectRequest step, std::stop_token stop);
  Answer read(schema::BackupObjectRequest step, std::string range, std::stop_token stop);
  Answer write(schema::BackupObjectRequest step, std::string content, std::stop_token stop);
  Answer dispatch(http::Request request, std::stop_token stop);

  io::Loop& loop_;
  Rng& rng_;
  const ObjectCall call_;
  const std::string authorization_;
  std::optional<Error> failure_;
};

// Runs restic as run_program() does, on the repository behind `call`. restic gets a gateway on a loopback port, with a
// password of its own, and a directory below `run.scratch`. Both end with it.
io::Task<Result<std::string>> run_on(io::Loop& loop, Rng& rng, ObjectCall call, Run run, io::Deadline deadline);

}  // namespace steppe::restic
