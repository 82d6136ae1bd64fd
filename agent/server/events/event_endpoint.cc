#include "agent/server/events/event_endpoint.h"

#include <algorithm>
#include <format>
#include <map>
#include <set>

#include "agent/endpoint/denial.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/events/read_rights.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::server {

using endpoint::Outcome;

namespace {

constexpr Duration kHeartbeat = std::chrono::seconds(30);
constexpr Duration kJudgeAgain = std::chrono::milliseconds(500);  // with ACLs: a reader may lose its rights

Readable readable_of_topic(std::string_view topic) {
  if (topic == "*") return Readable::kAnything;
  if (topic == "Node") return Readable::kNodes;
  if (topic == "NodePool") return Readable::kNodePools;
  return topic == "Variable" || topic.ends_with("Volume") ? Readable::kNamespaced : Readable::kJobs;
}

// Which events a reader asked for: topics, each with the keys that it wants of it; "*" is any.
class EventFilter {
 public:
  static Outcome<EventFilter> parse(const schema::EventStreamRequest& request) {
    EventFilter filter;
    for (const std::string& text : request.topics()) {
      const std::vector<std::string_view> parts = split(text, ':');
      if (parts.size() > 2) {
        return endpoint::bad_request(std::format(
            "Invalid topic query: error parsing topics: Invalid key value pair for topic, topic: {}", text));
      }
      filter.wanted_[std::string(parts[0])].emplace(parts.size() == 1 ? "*" : parts[1]);
    }
    if (filter.wanted_.empty()) filter.wanted_["*"].emplace("*");
    return filter;
  }

  bool wants(const StateEvent& event) const { return wants(event, "*") || wants(event, std::string(event.topic)); }
  bool wants_allocs() const { return wanted_.contains("*") || wanted_.contains("Allocation"); }

  // One topic that the caller may read is enough: events of the others are left out.
  bool admits(const endpoint::Call& call) const {
    return may_ask_for(call, Readable::kJobs) || std::ranges::any_of(wanted_, [&](const auto& topic) {
             return may_ask_for(call, readable_of_topic(topic.first));
           });
  }

 private:
  bool wants(const StateEvent& event, const std::string& topic) const {
    const auto keys = wanted_.find(topic);
    if (keys == wanted_.end()) return false;
    return std::ranges::any_of(keys->second, [&](const std::string& key) {
      return key == "*" || key == event.key || std::ranges::contains(event.filter_keys, key);
    });
  }

  std::map<std::string, std::set<std::string>> wanted_;
};

void write_event(const EventLog::Entry& entry, const StateEvent& event, json::Writer& writer) {
  const auto text = [&](std::string_view key, std::string_view value) {
    writer.key(key);
    writer.text(value);
  };
  writer.begin_object();
  text("Topic", event.topic);
  text("Type", event.type.empty() ? entry.type : event.type);
  text("Key", event.key);
  text("Namespace", event.space);
  writer.key("FilterKeys");
  if (event.filter_keys.empty()) {
    writer.null();
  } else {
    writer.begin_array();
    for (const std::string& key : event.filter_keys) writer.text(key);
    writer.end_array();
  }
  writer.key("Index");
  writer.unsigned_integer(entry.index);
  writer.key("Payload");
  writer.begin_object();
  writer.key(event.payload_name);
  schema::write_json(*event.payload, &writer);
  if (event.deleted || event.topic == "Variable") {
    writer.key("Deleted");
    writer.boolean(event.deleted);
  }
  writer.end_object();
  writer.end_object();
}

bool may_see_event(const endpoint::Call& call, const StateEvent& event) {
  if (!event.space.empty() && call.space() != "*" && call.space() != event.space) return false;
  if (event.topic == "Variable")
    return call.identity().allows_variable(endpoint::VariableAccess::kList, event.space, event.key);
  if (event.topic == "HostVolume") return call.identity().allows(endpoint::Capability::kHostVolumeRead, event.space);
  if (event.topic == "CSIVolume" && call.identity().allows(endpoint::Capability::kCsiReadVolume, event.space))
    return true;
  if (!event.space.empty()) return may_read_jobs(call, event.space);
  if (event.topic.starts_with("ACL")) return call.identity().allows(endpoint::Capability::kManagement, "");
  if (event.topic == "NodePool") return call.identity().allows_pool(endpoint::Capability::kNodePoolRead, event.key);
  return call.identity().allows(endpoint::Capability::kNodeRead, "");
}

// One line, or nothing when the reader wants none of it.
std::string write_entry(const EventLog::Entry& entry, const EventFilter& filter, const endpoint::Call& call) {
  std::string line;
  json::Writer writer(&line);
  bool any = false;
  writer.begin_object();
  writer.key("Index");
  writer.unsigned_integer(entry.index);
  writer.key("Events");
  writer.begin_array();
  for (const StateEvent& event :
       events_of(entry, filter.wants_allocs() ? AllocEvents::kIncluded : AllocEvents::kLeftOut)) {
    if (!may_see_event(call, event) || !filter.wants(event)) continue;
    write_event(entry, event, writer);
    any = true;
  }
  writer.end_array();
  writer.end_object();
  return any ? line + "\n" : "";
}

io::Task<Outcome<>> send_line(endpoint::Stream& stream, std::string line, io::Deadline deadline) {
  auto piece = std::make_unique<schema::StreamReply>();
  piece->set_payload(std::move(line));
  return stream.send(std::move(piece), std::move(deadline));
}

}  // namespace

io::Task<Outcome<>> EventEndpoint::stream(const schema::EventStreamRequest& request, const endpoint::Call& call,
                                          endpoint::Stream& stream) {
  STEPPE_CO_TRY(const EventFilter filter, EventFilter::parse(request));
  if (!filter.admits(call))
    co_return endpoint::denied(call.identity(), endpoint::lack_of({endpoint::Capability::kReadJob}, call.space()));
  if (!core_.settings.event_stream) co_return endpoint::rpc_error("EventBroker not configured");
  // Where a reader begins may be gone already, or lie in a history that a restore replaced: it gets what there is. What it
  // misses later it is told of.
  uint64_t next = std::min(request.query().min_query_index(), core_.commands.applied_index() + 1);
  next = std::max(next, log_.first_kept());
  bool gap = false;
  STEPPE_CO_TRY_VOID(co_await send_line(stream, "{}\n", call.deadline()));
  MonoTime beat = core_.loop.now() + kHeartbeat;
  while (true) {
    if (!filter.admits(call))
      co_return endpoint::denied(call.identity(), endpoint::lack_of({endpoint::Capability::kReadJob}, call.space()));
    const auto entry = log_.next(next, gap);
    if (gap) co_return endpoint::rpc_error("subscription closed by server, client should resubscribe");
    if (entry) {
      next = entry->index + 1;
      std::string line = write_entry(*entry, filter, call);
      if (!line.empty()) STEPPE_CO_TRY_VOID(co_await send_line(stream, std::move(line), call.deadline()));
      continue;
    }
    io::Deadline until = call.deadline();
    until.at = std::min(until.at, beat);
    if (core_.settings.acl.enabled) until.at = std::min(until.at, core_.loop.now() + kJudgeAgain);
    const Result<> woken = co_await log_.grown().wait(until);
    if (!woken.ok() && woken.error().code() != Code::kTimeout) co_return Outcome<>();
    if (core_.loop.now() < beat) continue;
    STEPPE_CO_TRY_VOID(co_await send_line(stream, "{}\n", call.deadline()));
    beat = core_.loop.now() + kHeartbeat;
  }
}

void EventEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  dispatcher.add_stream<endpoint::Method::kEventStream>(
      core_.loop, [this](const auto& request, const endpoint::Call& call, endpoint::Stream& stream) {
        return this->stream(request, call, stream);
      });
}

}  // namespace steppe::server
