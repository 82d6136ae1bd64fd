#include "agent/services/catalog/dns/control.h"

#include <algorithm>

#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/unix_socket.h"

namespace steppe::dns {
namespace {

constexpr uint16_t kControlVersion = 1;
constexpr size_t kControlPacket = 8 << 10;

enum Field : uint16_t {
  kVerbField = 1,
  kUpstreams,
  kBridgeServers,
  kTaskSubnets,
  kHttpPort,
  kOutlivesAgent,
  kPlaceIp,
  kPlacePort,
  kBoundPort,
  kSetId,
  kKind,
  kOrigin,
  kHealthy,
  kNeedsNamespace,
  kServicePort,
  kWeight,
  kName,
  kAddress,
  kOtherAddress,
  kSpace,
  kDatacenter,
  kTags,
  kOnDemand,
  kTopics,
  kWanted,
  kNodeLocal,
  kFailureReason,
  kAsksInTurn,
  kInternalTask,
};

frame::Builder frame_of(Verb verb) {
  frame::Builder frame(frame::kDnsControl, kControlVersion);
  frame.integer(kVerbField, static_cast<int64_t>(verb));
  return frame;
}

frame::Builder frame_of(Verb verb, const Place& place) {
  return frame_of(verb).text(kPlaceIp, place.ip).integer(kPlacePort, place.port);
}

std::string encode_record(const Record& record) {
  frame::Builder frame = frame_of(Verb::kRecord);
  frame.integer(kKind, static_cast<int64_t>(record.kind))
      .integer(kOrigin, static_cast<int64_t>(record.origin))
      .integer(kHealthy, record.healthy ? 1 : 0)
      .integer(kNeedsNamespace, record.needs_namespace ? 1 : 0)
      .integer(kServicePort, record.port)
      .integer(kWeight, record.weight)
      .text(kName, record.name)
      .text(kAddress, record.address)
      .text(kOtherAddress, record.other_address)
      .text(kSpace, record.space)
      .text(kDatacenter, record.datacenter)
      .text(kTags, record.tags);
  if (record.node_local) frame.integer(kNodeLocal, 1);
  if (record.asks_networks_in_turn) frame.integer(kAsksInTurn, 1);
  if (record.is_internal) frame.integer(kInternalTask, 1);
  if (!record.upstreams.empty()) frame.text(kUpstreams, join(record.upstreams, " "));
  return frame.finish();
}

std::vector<std::string> words_in(std::string_view text) {
  if (text.empty()) return {};
  const std::vector<std::string_view> words = split(text, ' ');
  return {words.begin(), words.end()};
}

Record record_in(const frame::Message& frame) {
  return {.kind = static_cast<Record::Kind>(frame.integer(kKind)),
          .origin = static_cast<Record::Origin>(frame.integer(kOrigin)),
          .healthy = frame.integer(kHealthy) != 0,
          .needs_namespace = frame.integer(kNeedsNamespace) != 0,
          .port = static_cast<uint16_t>(frame.integer(kServicePort)),
          .weight = static_cast<uint16_t>(frame.integer(kWeight)),
          .name = std::string(frame.text(kName)),
          .address = std::string(frame.text(kAddress)),
          .other_address = std::string(frame.text(kOtherAddress)),
          .space = std::string(frame.text(kSpace)),
          .datacenter = std::string(frame.text(kDatacenter)),
          .tags = std::string(frame.text(kTags)),
          .node_local = frame.integer(kNodeLocal) != 0,
          .asks_networks_in_turn = frame.integer(kAsksInTurn) != 0,
          .is_internal = frame.integer(kInternalTask) != 0,
          .upstreams = words_in(frame.text(kUpstreams))};
}

Result<Settings> settings_in(const frame::Message& frame) {
  Settings settings{.upstreams = words_in(frame.text(kUpstreams)),
                    .bridge_servers = words_in(frame.text(kBridgeServers)),
                    .http_port = static_cast<uint16_t>(frame.integer(kHttpPort)),
                    .outlives_agent = frame.integer(kOutlivesAgent) != 0,
                    .on_demand = frame.integer(kOnDemand) != 0};
  if (const std::string_view topics = frame.text(kTopics); !topics.empty()) {
    for (const std::string_view name : split(topics, '\n')) settings.topics.emplace(name);
  }
  for (const std::string& subnet : words_in(frame.text(kTaskSubnets))) {
    STEPPE_TRY(settings.task_subnets.emplace_back(), kernel::IpPrefix::parse(subnet));
  }
  return settings;
}

}  // namespace

bool is_local(const std::vector<kernel::IpPrefix>& task_subnets, std::string_view ip) {
  constexpr std::string_view kMapped = "::ffff:";
  if (ip.starts_with(kMapped)) ip.remove_prefix(kMapped.size());
  if (ip.starts_with("127.") || ip == "::1") return true;

  const kernel::IpAddress address = or_default(kernel::IpAddress::parse(ip));
  return std::ranges::any_of(task_subnets, [&](const kernel::IpPrefix& subnet) { return subnet.contains(address); });
}

std::string encode(Verb verb) { return frame_of(verb).finish(); }

std::string encode(const Settings& settings) {
  std::vector<std::string> subnets(settings.task_subnets.size());
  std::ranges::transform(settings.task_subnets, subnets.begin(), &kernel::IpPrefix::text);

  frame::Builder frame = frame_of(Verb::kSettings);
  frame.text(kUpstreams, join(settings.upstreams, " "))
      .text(kBridgeServers, join(settings.bridge_servers, " "))
      .text(kTaskSubnets, join(subnets, " "))
      .integer(kHttpPort, settings.http_port)
      .integer(kOutlivesAgent, settings.outlives_agent ? 1 : 0);
  if (settings.on_demand) {
    const std::vector<std::string> topics(settings.topics.begin(), settings.topics.end());
    frame.integer(kOnDemand, 1).text(kTopics, join(topics, "\n"));
  }
  return frame.finish();
}

std::string encode_failure(std::string_view reason) {
  return frame_of(Verb::kFailure).text(kFailureReason, reason).finish();
}

std::string encode_close(const Place& place) { return frame_of(Verb::kClose, place).finish(); }

std::string encode_set(std::string_view id, const std::vector<Record>& records) {
  std::string frames;
  for (const Record& record : records) frames += encode_record(record);
  return frames + frame_of(Verb::kSet).text(kSetId, id).finish();
}

Result<Command> take_command(std::string_view& bytes) {
  STEPPE_TRY(const frame::Message frame, frame::decode(as_bytes(bytes), frame::kDnsControl, kControlVersion));
  STEPPE_TRY(Settings settings, settings_in(frame));
  bytes.remove_prefix(frame.size());

  return Command{.verb = static_cast<Verb>(frame.integer(kVerbField)),
                 .settings = std::move(settings),
                 .place = {std::string(frame.text(kPlaceIp)), static_cast<uint16_t>(frame.integer(kPlacePort))},
                 .port = {static_cast<uint16_t>(frame.integer(kBoundPort))},
                 .record = record_in(frame),
                 .set_id = std::string(frame.text(kSetId)),
                 .wanted = std::string(frame.text(kWanted)),
                 .failure = std::string(frame.text(kFailureReason))};
}

io::Task<Result<>> Control::send(std::string frames, io::Deadline deadline, std::vector<int> descriptors) {
  for (size_t at = 0; at < frames.size(); at += kControlPacket) {
    STEPPE_CO_TRY_VOID(co_await io::wait_ready(loop_, fd(), io::Readiness::kWritable, deadline));

    const std::string_view piece = std::string_view(frames).substr(at, kControlPacket);
    STEPPE_CO_TRY_VOID(kernel::send_packet(connection_, as_bytes(piece), Duration::zero(), descriptors));
    descriptors.clear();
  }
  co_return Result<>();
}

io::Task<Result<>> Control::send_port(const Place& place, const Port& port, io::Deadline deadline) {
  if (port.only_held())
    return send(frame_of(Verb::kHeldPort, place).finish(), std::move(deadline), {port.listener.get()});

  return send(frame_of(Verb::kPort, place).integer(kBoundPort, port.number).finish(), std::move(deadline),
              {port.listener.get(), port.datagram.get()});
}

Result<> Control::send_want(std::string_view wanted) {
  const std::string bytes = frame_of(Verb::kWant).text(kWanted, wanted).finish();
  return kernel::send_packet(connection_, as_bytes(bytes), Duration::zero(), {});
}

io::Task<Result<>> Control::read_packet(io::Deadline deadline) {
  received_.erase(0, std::exchange(taken_, 0));
  received_.shrink_to_fit();

  STEPPE_CO_TRY_VOID(co_await io::wait_ready(loop_, fd(), io::Readiness::kReadable, std::move(deadline)));
  STEPPE_CO_TRY(kernel::Packet packet, kernel::receive_packet(connection_, kControlPacket, Duration::zero()));
  if (packet.closed) co_return Error(Code::kUnavailable, "the other process has ended");

  received_ += packet.data;
  std::ranges::move(packet.fds, std::back_inserter(descriptors_));
  co_return Result<>();
}

io::Task<Result<Command>> Control::receive(io::Deadline deadline) {
  while (true) {
    std::string_view rest = std::string_view(received_).substr(taken_);
    Result<Command> command = take_command(rest);
    if (!command.ok() && command.error().code() == Code::kUnavailable) {
      STEPPE_CO_TRY_VOID(co_await read_packet(deadline));
      continue;
    }

    taken_ = received_.size() - rest.size();
    if (!command.ok() || (command->verb != Verb::kPort && command->verb != Verb::kHeldPort)) co_return command;

    std::vector sockets{&command->port.listener};
    if (command->verb == Verb::kPort) sockets.push_back(&command->port.datagram);
    if (descriptors_.size() < sockets.size()) co_return Error(Code::kCorrupt, "a port came without its sockets");
    for (kernel::Fd* into : sockets) {
      *into = std::move(descriptors_.front());
      descriptors_.pop_front();
    }
    co_return command;
  }
}

}  // namespace steppe::dns
