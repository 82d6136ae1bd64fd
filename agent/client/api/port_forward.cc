#include "agent/client/api/port_forward.h"

#include <algorithm>
#include <format>

#include "agent/client/api/exec_frames.h"
#include "agent/client/context/task_group.h"
#include "agent/client/network/guarded_sockets.h"
#include "agent/endpoint/byte_stream.h"
#include "agent/endpoint/denial.h"
#include "agent/model/groups/private_ports.h"
#include "agent/schema/nodes.pb.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr Duration kForwardConnectLimit = std::chrono::seconds(10);

io::Task<endpoint::Outcome<>> send_forwarded(endpoint::Stream& stream, std::string frame, std::stop_token stop) {
  auto piece = std::make_unique<schema::StreamReply>();
  piece->set_payload(std::move(frame));
  return stream.send(std::move(piece), {.stop = std::move(stop)});
}

io::Task<void> forward_from_task(io::Stream& socket, endpoint::Stream& stream, io::Scope& both) {
  std::string buffer(16 << 10, '\0');
  while (true) {
    const Result<size_t> count =
        co_await socket.read(std::as_writable_bytes(std::span(buffer)), {.stop = both.token()});
    if (!count.ok()) break;

    std::string frame = *count == 0 ? exec_closed(ExecStream::kStdout)
                                    : exec_output(ExecStream::kStdout, std::string_view(buffer).substr(0, *count));
    const endpoint::Outcome<> sent = co_await send_forwarded(stream, std::move(frame), both.token());
    if (!sent.ok()) break;
    if (*count == 0) co_return;
  }
  both.request_stop();
}

io::Task<void> forward_to_task(endpoint::Stream& stream, io::Stream& socket, io::Scope& both) {
  while (true) {
    const auto message = co_await stream.receive({.stop = both.token()});
    if (!message.ok() || *message == nullptr) break;
    const Result<ExecInput> input = parse_exec_input((*message)->payload());
    if (!input.ok()) break;

    // A task that reads no more may still have an answer on its way.
    const Result<> written = co_await socket.write(as_bytes(input->stdin_data), {.stop = both.token()});
    if (written.ok() && !input->stdin_close) continue;
    (void)socket.shutdown_write();
    co_return;
  }
  both.request_stop();
}

// The ports of a stopped allocation may belong to another one already.
endpoint::Outcome<io::Address> address_of_running(const AllocRunner& alloc, const std::string& port) {
  const auto runs = [](const auto& task) { return task->snapshot().state() == "running"; };
  if (std::ranges::none_of(alloc.tasks(), runs)) return endpoint::bad_request("the allocation is not running");
  return forwarded_address(alloc.alloc(), alloc.status()->network_status(), port);
}

io::Task<Result<std::unique_ptr<io::Stream>>> connect_to_task(io::Loop& loop, std::string alloc_id, io::Address address,
                                                              std::stop_token stop) {
  const std::unique_ptr<io::Network> network = network::network_with_pass(loop, alloc_id);
  co_return co_await network->connect(address, io::Deadline::in(loop, kForwardConnectLimit, std::move(stop)));
}

io::Task<endpoint::Outcome<>> carry_to_task(io::Loop& loop, io::Stream& task, endpoint::Stream& stream,
                                            std::stop_token stop) {
  const std::unique_ptr<io::Stream> caller = endpoint::socket_over(stream);
  endpoint::Carried carried;
  co_await endpoint::carry_bytes(loop, *caller, task, {.stop = std::move(stop)}, carried);
  if (!carried.far_end.ok()) co_return carried.far_end.error();
  co_return endpoint::Outcome<>();
}

}  // namespace

endpoint::Outcome<io::Address> forwarded_address(const schema::Allocation& alloc,
                                                 const schema::AllocNetworkStatus& network, const std::string& port) {
  const schema::AllocatedSharedResources& shared = alloc.allocated_resources().shared();
  const bool bridged =
      !network.address().empty() && !shared.networks().empty() && shared.networks(0).mode() == "bridge";

  std::vector<std::string> labels;
  for (const schema::AllocatedPortMapping& one : shared.ports()) {
    labels.push_back(one.label());
    const int64_t inside = one.to() > 0 ? one.to() : one.value();
    if (port != one.label() && port != std::to_string(inside) && port != std::to_string(one.value())) continue;

    const bool is_of_image = group_of(alloc) != nullptr && model::is_image_port(*group_of(alloc), one.label());
    if (bridged && !is_of_image) return io::Address{.ip = network.address(), .port = static_cast<uint16_t>(inside)};
    return io::Address{.ip = one.host_ip(), .port = static_cast<uint16_t>(one.value())};
  }
  return endpoint::bad_request(std::format("the allocation has no port \"{}\"; its group's network has {}", port,
                                           labels.empty() ? "none" : join(labels, ", ")));
}

io::Task<endpoint::Outcome<>> forward_port(io::Loop& loop, const AllocRunner& alloc,
                                           const schema::PortForwardRequest& request, const endpoint::Call& call,
                                           endpoint::Stream& stream) {
  const bool isolated = std::ranges::all_of(alloc.tasks(), [](const auto& task) { return task->isolated(); });
  if (!isolated && !call.identity().allows(endpoint::Capability::kAllocNodeExec, alloc.alloc().namespace_()))
    co_return endpoint::denied(call.identity(),
                               endpoint::lack_of({endpoint::Capability::kAllocNodeExec}, alloc.alloc().namespace_()));

  if (!alloc.desired_to_run()) co_return endpoint::bad_request("the allocation is not running");
  STEPPE_CO_TRY(const io::Address address, address_of_running(alloc, request.port()));

  const std::stop_token stop = call.deadline().stop;
  if (request.check()) co_return co_await send_forwarded(stream, request.raw() ? "" : exec_exited(0), stop);

  STEPPE_CO_TRY(const auto socket, co_await connect_to_task(loop, alloc.alloc().id(), address, stop));
  if (request.raw()) co_return co_await carry_to_task(loop, *socket, stream, stop);

  io::Scope both(loop);
  const std::stop_callback with_caller(stop, [&both] { both.request_stop(); });
  both.spawn(forward_from_task(*socket, stream, both));
  both.spawn(forward_to_task(stream, *socket, both));
  co_await both.join();
  co_return co_await send_forwarded(stream, exec_exited(0), stop);
}

// An allocation that is told to stop still serves during its shutdown_delay.
io::Task<endpoint::Outcome<>> relay_to_port(io::Loop& loop, const AllocRunner& alloc,
                                            const schema::PortForwardRequest& request, const endpoint::Call& call,
                                            endpoint::Stream& stream) {
  // A service has the number on the node, unless it has the allocation's own address.
  std::string port = request.port();
  for (const schema::AllocatedPortMapping& one : alloc.alloc().allocated_resources().shared().ports()) {
    if (std::to_string(one.value()) == request.port()) port = one.label();
  }
  STEPPE_CO_TRY(const io::Address address, address_of_running(alloc, port));

  const std::stop_token stop = call.deadline().stop;
  STEPPE_CO_TRY(const auto socket, co_await connect_to_task(loop, alloc.alloc().id(), address, stop));
  co_return co_await carry_to_task(loop, *socket, stream, stop);
}

}  // namespace steppe::client
