#include "agent/server/logs/cluster_search.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/logs/pages.h"
#include "agent/logs/pattern.h"
#include "agent/logs/search.h"
#include "agent/logs/span.h"
#include "agent/schema/codec.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/logs/page_merge.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;

constexpr size_t kSearchesPerServer = 128, kNodesAtOnce = 32;
constexpr size_t kSmallCluster = 256;  // up to here every node is asked, and can be followed
constexpr size_t kMostMergedBytes = 4 << 20, kFramePiece = 256 << 10;
constexpr size_t kLeastPageLines = 16;
constexpr Duration kNodeLimit = std::chrono::seconds(15), kRoundLimit = std::chrono::seconds(60);
constexpr Duration kFollowPeriod = std::chrono::seconds(1), kFollowNodeLimit = std::chrono::seconds(5);

Result<uint64_t> parse_tail(const schema::OutputSearchRequest& search) {
  if (!search.pattern().empty() || !search.until().empty() || search.limit() != 0)
    return Error(Code::kInvalid, "tail cannot be used with a pattern, until or a limit");
  if (search.tail() == "all") return logs::kAllLines;
  if (const auto lines = parse_uint(search.tail()); lines.ok()) return *lines;
  return Error(Code::kInvalid, "tail must be a number of lines, or all");
}

Result<schema::NodeOutputRequest> node_request(const schema::OutputSearchRequest& search, WallTime now) {
  STEPPE_TRY_VOID(logs::Pattern::compile(search.pattern()));
  if (search.limit() < 0 || search.limit() > logs::kMostLines)
    return Error(Code::kInvalid, std::format("the number of lines must be from 1 to {}", logs::kMostLines));
  if (!search.stream().empty() && search.stream() != "stdout" && search.stream() != "stderr")
    return Error(Code::kInvalid, "stream must be stdout or stderr");
  if (search.follow() && !search.until().empty()) return Error(Code::kInvalid, "until cannot be used while following");

  STEPPE_TRY(const logs::Span span, logs::parse_span(search.since(), search.until(), now));
  schema::NodeOutputRequest out;
  out.set_since(span.since);
  out.set_until(span.until);
  *out.mutable_search() = search;
  out.mutable_search()->clear_query();  // it may hold the caller's token
  if (search.limit() == 0) out.mutable_search()->set_limit(logs::kDefaultLines);
  if (search.tail().empty()) return out;

  STEPPE_TRY(const uint64_t tail, parse_tail(search));
  out.mutable_page()->set_tail(tail);
  // UPGRADE-FROM(0.3.0): its nodes know no pages, and answer with this many of their newest lines.
  out.mutable_search()->set_limit(static_cast<int64_t>(std::clamp<uint64_t>(tail, 1, logs::kMostLines)));
  return out;
}

// Nodes keep the logs of removed allocations, also after their namespace has been deleted. A line of an allocation that
// still exists is not judged by its time, because its node's clock may be behind.
bool is_of_deleted_namespace(const state::Snapshot& snapshot, const schema::OutputLine& line) {
  const std::optional<std::string> start = tables::kNamespaceStarts.find(snapshot, line.space());
  if (!start) return false;

  if (const auto alloc = snapshot.alloc(AllocId::parse(line.alloc_id()).value_or(AllocId())))
    return alloc->create_index() < tables::kNamespaceStarts.row_index(snapshot, line.space());
  return line.time() < parse_int(*start).value_or(0);
}

class ClusterSearch {
 public:
  ClusterSearch(Core& core, endpoint::Caller& nodes, const endpoint::Call& call, schema::NodeOutputRequest request)
      : core_(core), nodes_(nodes), call_(call), request_(std::move(request)) {}

  io::Task<Outcome<schema::OutputFrame>> next_round() {
    choose_namespaces(core_.store.snapshot());
    if (has_pages()) choose_due_pages(core_.store.snapshot());
    else STEPPE_CO_TRY_VOID(choose_nodes(core_.store.snapshot()));
    page_lines_ = std::max(kLeastPageLines, logs::kMostLines / std::max<size_t>(1, waiting_.size() + pages_.nodes()));

    io::Scope scope(core_.loop);
    const MonoTime limit = core_.loop.now() + kRoundLimit;
    for (size_t i = 0; i < std::min(kNodesAtOnce, waiting_.size()); ++i) scope.spawn(ask_waiting_nodes(limit));
    co_await scope.join();

    for (auto& [time, line] : lines_) *frame_.add_lines() = std::move(line);
    lines_.clear();
    bytes_ = 0;
    following_ = true;

    pages_.drain(frame_);
    if (!has_pages()) request_.clear_page();
    co_return std::exchange(frame_, {});
  }

  // Whether the lines that `tail` asks for need another round.
  bool has_pages() const { return !pages_.is_done(); }

 private:
  struct Target {
    std::string id, name;
    bool down = false;
    std::optional<schema::OutputPage> next_page = {};
  };

  // In each round, because the caller's rights may change.
  void choose_namespaces(const state::Snapshot& snapshot) {
    request_.clear_namespaces();
    if (call_.space() != "*") return request_.add_namespaces(call_.space());

    if (call_.allows("default")) request_.add_namespaces("default");
    snapshot.each_item(tables::kNamespaces, {}, state::Order::kForward, [&](const state::ItemView& item) {
      if (call_.allows(item.id())) request_.add_namespaces(std::string(item.id()));
      return true;
    });
  }

  void add_target(const state::NodeView& node) {
    waiting_.push_back({node.id().text(), std::string(node.name()), node.status() == state::NodeStatus::kDown});
  }

  void choose_due_pages(const state::Snapshot& snapshot) {
    for (auto& [id, page] : pages_.take_due()) {
      const auto node = snapshot.node(NodeId::parse(id).value_or(NodeId()));
      waiting_.push_back({.id = id, .name = node ? std::string(node->name()) : id, .next_page = std::move(page)});
    }
  }

  // A node may have kept logs of allocations that the servers have forgotten, so all are asked where that is cheap.
  Outcome<> choose_nodes(const state::Snapshot& snapshot) {
    const schema::OutputSearchRequest& search = request_.search();
    std::set<NodeId> named;
    if (!search.node_id().empty()) {
      STEPPE_TRY(const NodeId id, NodeId::parse(search.node_id()).wrap("node_id"));
      named.insert(id);
    } else if (const auto id = AllocId::parse(search.alloc_id()); id.ok()) {
      if (const auto alloc = snapshot.alloc(*id); alloc && call_.allows(alloc->ns())) named.insert(alloc->node_id());
    } else if (!search.job_id().empty() && snapshot.node_count() > kSmallCluster) {
      for (const std::string& space : request_.namespaces()) {
        for (const auto& alloc : snapshot.allocs_by_job(space, search.job_id(), state::Incarnation::kAny))
          named.insert(alloc.node_id());
      }
    }

    for (const NodeId& id : named) {
      if (const auto node = snapshot.node(id)) add_target(*node);
      else note_unsearched({id.text(), id.short_text()}, "it is not in the cluster");
    }
    if (named.empty()) {
      snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
        add_target(node);
        return true;
      });
    }

    if (!search.follow() || waiting_.size() <= kSmallCluster) return {};
    return endpoint::bad_request(std::format("at most {} nodes can be followed: name a job or a node", kSmallCluster));
  }

  io::Task<void> ask_waiting_nodes(MonoTime limit) {
    while (!waiting_.empty() && !call_.deadline().stop.stop_requested()) {
      const Target node = std::move(waiting_.back());
      waiting_.pop_back();

      if (node.down) note_unsearched(node, "it is down");
      else if (core_.loop.now() >= limit) note_unsearched(node, "the search reached its time limit first");
      else co_await ask(node);
    }
  }

  io::Task<void> ask(const Target& node) {
    schema::NodeOutputRequest request = request_;
    request.set_node_id(node.id);
    const bool continues = positions_.contains(node.id);
    if (continues) {
      *request.mutable_positions() = positions_[node.id];
      request.mutable_search()->set_limit(logs::kMostLines);
    }

    if (node.next_page) *request.mutable_page() = *node.next_page;
    if (request.has_page()) request.mutable_page()->set_most_lines(page_lines_);

    const Duration limit = continues && !request.has_page() ? kFollowNodeLimit : kNodeLimit;
    endpoint::CallContext context{.home = &core_.loop,
                                  .peer = {.role = endpoint::CertificateRole::kServer},
                                  .deadline = io::Deadline::in(core_.loop, limit, call_.deadline().stop)};
    const auto reply = co_await nodes_.call<endpoint::Method::kClientLogsSearch>(request, std::move(context));
    if (!reply.ok()) {
      note_unsearched(node, reason_of(reply.error()));
      co_return;
    }

    if (request.search().follow() || request.has_page()) positions_[node.id] = (*reply)->positions();
    if (!(*reply)->incomplete().empty()) note_unsearched(node, (*reply)->incomplete());
    merge(node, **reply);
  }

  static std::string reason_of(const Error& error) {
    if (error.code() == Code::kNotHere) return "no server has a connection to it";
    return error.code() == Code::kTimeout ? "it did not answer in time" : error.message();
  }

  void note_unsearched(const Target& node, const std::string& reason) {
    schema::UnsearchedNode& entry = *frame_.add_unsearched();
    entry.set_node_id(node.id);
    entry.set_node_name(node.name);
    entry.set_reason(reason);
  }

  void merge(const Target& node, schema::NodeOutputReply& reply) {
    if (reply.frame().truncated()) frame_.set_truncated(true);
    const state::Snapshot snapshot = core_.store.snapshot();
    std::vector<schema::OutputLine> found;
    for (schema::OutputLine& line : *reply.mutable_frame()->mutable_lines()) {
      // UPGRADE-FROM(0.3.0): its nodes ignore `tasks`.
      if (is_of_deleted_namespace(snapshot, line) || !logs::names_task(request_.search().tasks(), line.task()))
        continue;

      line.set_node_name(node.name);
      found.push_back(std::move(line));
    }
    if (request_.has_page())
      return pages_.add(node.id, std::move(found), reply.has_next_page() ? &reply.next_page() : nullptr);

    for (schema::OutputLine& line : found) {
      const int64_t time = line.time();
      bytes_ += line.text().size();
      lines_.emplace(time, std::move(line));
    }

    const auto most = static_cast<size_t>(following_ ? logs::kMostLines : request_.search().limit());
    while (lines_.size() > most || bytes_ > kMostMergedBytes) {
      bytes_ -= lines_.begin()->second.text().size();
      lines_.erase(lines_.begin());
      frame_.set_truncated(true);
    }
  }

  Core& core_;
  endpoint::Caller& nodes_;
  const endpoint::Call& call_;
  schema::NodeOutputRequest request_;
  std::map<std::string, google::protobuf::Map<std::string, schema::OutputPosition>> positions_;  // by node
  bool following_ = false;
  PageMerge pages_;

  // Of the round.
  std::vector<Target> waiting_;
  size_t page_lines_ = 0;  // so that all nodes' pages together are about as large as one
  std::multimap<int64_t, schema::OutputLine> lines_;
  size_t bytes_ = 0;
  schema::OutputFrame frame_;
};

io::Task<Outcome<>> answer_search(Core& core, endpoint::Caller& nodes, io::Permits& searches,
                                  const schema::OutputSearchRequest& request, const endpoint::Call& call,
                                  endpoint::Stream& stream) {
  STEPPE_CO_TRY(schema::NodeOutputRequest for_nodes, node_request(request, core.loop.wall()));
  const auto turn = co_await searches.take(io::Deadline::in(core.loop, kFollowPeriod, call.deadline().stop));
  if (!turn.ok())
    co_return endpoint::too_many(std::format("this server is running {} log searches", kSearchesPerServer));

  ClusterSearch search(core, nodes, call, std::move(for_nodes));
  while (true) {
    STEPPE_CO_TRY(const schema::OutputFrame frame, co_await search.next_round());
    const std::string json = schema::write_json(frame) + "\n";
    for (size_t at = 0, end = 0; at < json.size(); at = end) {
      // The UI gets each piece as text, so none ends within a character.
      end = std::min(at + kFramePiece, json.size());
      while ((static_cast<unsigned char>(json[end]) & 0xc0) == 0x80) --end;

      auto piece = std::make_unique<schema::StreamReply>();
      piece->set_payload(json.substr(at, end - at));
      STEPPE_CO_TRY_VOID(co_await stream.send(std::move(piece), call.deadline()));
    }

    if (search.has_pages()) continue;
    if (!request.follow()) co_return Outcome<>();
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(core.loop, kFollowPeriod, call.deadline().stop));
  }
}

}  // namespace

void serve_log_search(Core& core, endpoint::Caller& nodes, endpoint::Dispatcher& dispatcher) {
  const auto searches = std::make_shared<io::Permits>(core.loop, kSearchesPerServer);
  dispatcher.add_stream<endpoint::Method::kLogsSearch>(
      core.loop, [&core, &nodes, searches](const auto& request, const endpoint::Call& call, endpoint::Stream& stream) {
        return answer_search(core, nodes, *searches, request, call, stream);
      });
}

}  // namespace steppe::server
