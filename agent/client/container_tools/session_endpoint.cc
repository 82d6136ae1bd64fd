// `alloc exec -user`, `alloc cp` and `alloc debug`. Each is a command in a task, with the conversation of `alloc exec`.
#include <format>

#include "agent/client/api/client_api.h"
#include "agent/client/api/exec_frames.h"
#include "agent/client/container_tools/container_tools.h"
#include "agent/client/container_tools/stand_in.h"
#include "agent/fetch/copy/copy_command.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/containers.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

using endpoint::bad_request;
using endpoint::Call;
using endpoint::Failure;
using endpoint::Method;
using endpoint::Outcome;
using Started = Result<std::unique_ptr<drivers::ExecSession>>;

constexpr size_t kMaxStandIns = 4;  // the scheduler does not count what they use

class TaskSession {
 public:
  TaskSession(ContainerTools& tools, const schema::AllocSessionRequest& request, const Call& call,
              endpoint::Stream& stream)
      : tools_(tools), loop_(tools.client.loop()), request_(request), call_(call), stream_(stream) {}

  io::Task<Outcome<>> run() {
    STEPPE_CO_TRY_VOID(admit());
    command_.user = request_.user();
    if (call_.row().method == Method::kAllocationsCopy) co_return co_await copy_files();

    command_.argv = {request_.cmd().begin(), request_.cmd().end()};
    command_.tty = request_.tty();
    if (command_.argv.empty()) co_return bad_request("command is not present");
    if (call_.row().method == Method::kAllocationsExecAs) co_return co_await run_in_task();

    const std::string holder = tools_.new_holder();
    const Outcome<> done = co_await debug(holder);
    co_await tools_.host.release_images(holder);
    co_return done;
  }

 private:
  Outcome<TaskRunner*> find_task() { return tools_.find_task(request_.alloc_id(), request_.task(), call_); }

  Outcome<> admit() {
    STEPPE_TRY(const TaskRunner* runner, find_task());
    task_ = runner->input();
    if (!tools_.remote_exec)
      return Failure(403, Code::kDenied, "Permission denied: this node has client.disable_remote_exec");

    const std::string& driver = task_.task->driver();
    if (!task_.isolated())
      return bad_request(std::format("a {} task has no root of its own: use alloc exec or alloc fs", driver));
    if (request_.user().empty()) return {};

    if (!call_.identity().allows(endpoint::Capability::kAllocNodeExec, task_.alloc->namespace_()))
      return Failure(403, Code::kDenied, "Permission denied: -user needs the capability alloc-node-exec");
    if (!task_.is_container()) return bad_request("-user is for docker and podman tasks");
    if (!tools_.users.allows(driver, request_.user()))
      return Failure(403, Code::kDenied, std::format("running as user \"{}\" is disabled", request_.user()));
    return {};
  }

  io::Task<void> tell(std::string line) {
    auto piece = std::make_unique<schema::StreamReply>();
    piece->set_payload(exec_output(ExecStream::kStderr, line + (request_.tty() ? "\r\n" : "\n")));
    (void)co_await stream_.send(std::move(piece), call_.deadline());
  }

  io::Task<Outcome<>> relay(Started started) {
    STEPPE_CO_TRY(std::unique_ptr<drivers::ExecSession> session, std::move(started));
    Outcome<> done = co_await run_exec(loop_, *session, command_.tty, stream_, call_.deadline());

    // A command that is left running is killed and waited for.
    co_return co_await io::run_blocking(loop_, [&] {
      session.reset();
      return done;
    });
  }

  io::Task<Outcome<>> run_in_task() {
    STEPPE_CO_TRY(TaskRunner * runner, find_task());
    Started started = co_await runner->exec(command_);
    co_return co_await relay(std::move(started));
  }

  io::Task<Outcome<>> copy_files() {
    if (request_.direction() != "in" && request_.direction() != "out")
      co_return bad_request("direction must be in or out");
    if (request_.path().empty()) co_return bad_request("path is not present");

    command_.argv = {tools_.program, copy::kCopyCommand, request_.direction(), request_.path(), request_.name()};
    command_.host_program = true;
    co_return co_await run_in_task();
  }

  io::Task<Outcome<>> pull_tools(const std::string& holder) {
    drivers::ContainerConfig config;
    config.image = request_.image();
    const NodeImages::Request wanted{.config = config,
                                     .namespace_name = task_.alloc->namespace_(),
                                     .alloc_id = holder,
                                     .emit_event = [](const std::string&) {}};

    Result<NodeImages::Image> image = co_await tools_.host.pull(wanted, call_.deadline().stop);
    if (!image.ok()) {
      co_await tell(image.error().message());  // a WebSocket's closing message has room for 123 bytes
      co_return endpoint::rpc_error("the debug image was not pulled");
    }

    command_.tool_layers = std::move(image->layers);
    command_.tool_env = std::move(image->process.env);
    co_return Outcome<>();
  }

  io::Task<Outcome<>> debug(const std::string& holder) {
    if (!task_.is_container()) co_return bad_request("alloc debug is for docker and podman tasks");
    STEPPE_CO_TRY_VOID(co_await pull_tools(holder));

    STEPPE_CO_TRY(const TaskRunner* runner, find_task());
    if (runner->snapshot().state() == "running" && !request_.failed()) co_return co_await run_in_task();

    // Ending a job must end the access to its volumes that `alloc exec` gave.
    if (!runner->snapshot().failed && runner->snapshot().state() == "dead")
      co_return bad_request(std::format("task \"{}\" has ended without a failure", task_.name()));
    if (tools_.stand_ins.size() >= kMaxStandIns)
      co_return endpoint::too_many(std::format("the node debugs {} failed tasks already", kMaxStandIns));

    tools_.stand_ins.emplace(holder, task_);
    const Outcome<> done = co_await run_in_stand_in(holder);
    tools_.stand_ins.erase(holder);
    co_return done;
  }

  io::Task<Outcome<>> run_in_stand_in(const std::string& holder) {
    drivers::Driver* driver = tools_.client.context().drivers.at(task_.task->driver());
    const auto prepare = [&] { return prepare_stand_in(tools_.host, *driver, task_, holder); };
    STEPPE_CO_TRY(StandIn stand_in, co_await io::run_blocking(loop_, prepare));
    co_await tell(stand_in.layer_lock ? "/task has the files of the task's last failed attempt."
                                      : "/task has the task's image. No files of a failed attempt are kept.");

    TaskProcess container(loop_, driver);
    STEPPE_CO_TRY_VOID(co_await container.start(std::move(stand_in.config)));
    Started started = co_await container.exec(command_);
    const Outcome<> done = co_await relay(std::move(started));

    const Result<> removed = co_await container.destroy(container.take());
    if (!removed.ok()) tools_.client.context().logger.warn("a debug container is left", {{"error", removed.error()}});
    co_return done;
  }

  ContainerTools& tools_;
  io::Loop& loop_;
  const schema::AllocSessionRequest& request_;
  const Call& call_;
  endpoint::Stream& stream_;
  TaskInput task_;
  drivers::ExecRequest command_;
};

io::Task<Outcome<>> run_session(ContainerTools& tools, const schema::AllocSessionRequest& request, const Call& call,
                                endpoint::Stream& stream) {
  TaskSession session(tools, request, call, stream);
  co_return co_await session.run();
}

}  // namespace

void serve_sessions(endpoint::Dispatcher& dispatcher, ContainerTools& tools) {
  const auto handler = std::bind_front(run_session, std::ref(tools));
  dispatcher.add_stream<Method::kAllocationsExecAs>(tools.client.loop(), handler);
  dispatcher.add_stream<Method::kAllocationsDebug>(tools.client.loop(), handler);
  dispatcher.add_stream<Method::kAllocationsCopy>(tools.client.loop(), handler);
}

}  // namespace steppe::client
