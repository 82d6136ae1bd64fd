#include "agent/cli/volume/all_volumes.h"

#include <algorithm>
#include <array>
#include <format>
#include <set>

#include "agent/cli/core/node_lookup.h"
#include "agent/model/group_data.h"
#include "agent/schema/containers.pb.h"
#include "agent/schema/homes.pb.h"
#include "init/io/scope.h"
#include "init/json/writer.h"

namespace steppe::cli {
namespace {

constexpr std::array<std::string_view, 4> kVolumeTypes{"csi", "host", "named", "static"};
constexpr int kNodesAskedAtOnce = 16;

struct ListedVolume {
  std::string name, type, space, node_id, state;
  std::string id = {};  // of a CSI volume or a dynamic host volume
  friend auto operator<=>(const ListedVolume&, const ListedVolume&) = default;
};

class VolumeSurvey {
 public:
  VolumeSurvey(Context& context, const Flags& flags, std::string node_id)
      : context_(context), type_(flags.text("type")), pool_(flags.text("node-pool")), node_id_(std::move(node_id)) {}

  // Returns whether the servers have answered any question.
  io::Task<bool> read() {
    if (wants("host")) co_await read_registered("host");
    if (wants("csi")) co_await read_registered("csi");
    co_await read_nodes();

    io::Scope askers(context_.loop());
    for (int i = 0; i < kNodesAskedAtOnce; ++i) askers.spawn(ask_nodes());
    co_await askers.join();
    co_return is_answered_;
  }

  std::string as_table(const Flags& flags) {
    std::vector<Row> rows{{"Name", "Type", "Namespace", "Node", "ID", "State"}};
    for (const ListedVolume& one : volumes_) {
      const std::string& node = node_names_[one.node_id];
      rows.push_back({one.name, one.type, one.space, node.empty() ? short_id(one.node_id, flags.on("verbose")) : node,
                      short_id(one.id, flags.on("verbose") || one.type == "csi"), one.state});
    }
    return volumes_.empty() ? "No volumes" : table(rows);
  }

  std::string as_json() {
    std::string text;
    json::Writer writer(&text);
    const auto put = [&](std::string_view key, const std::string& value) {
      writer.key(key);
      writer.text(value);
    };

    writer.begin_array();
    for (const ListedVolume& one : volumes_) {
      writer.begin_object();
      put("Name", one.name);
      put("Type", one.type);
      put("Namespace", one.space);
      put("NodeID", one.node_id);
      put("NodeName", node_names_[one.node_id]);
      put("ID", one.id);
      put("State", one.state);
      writer.end_object();
    }
    writer.end_array();
    return text;
  }

 private:
  bool wants(std::string_view type) const { return type_.empty() || type_ == type; }
  bool is_chosen(const std::string& node_id, const std::string& pool) const {
    return (node_id_.empty() || node_id_ == node_id) && (pool_.empty() || pool_ == pool);
  }

  io::Task<void> read_registered(std::string type) {
    http::Query query;
    query.add("type", type);
    const Result<gotemplate::Value> found = co_await get_data(context_, "/v1/volumes", std::move(query), "");
    if (!found.ok()) {
      context_.ui().warn(std::format("Volumes of type {} are left out: {}", type, found.error().message()));
      co_return;
    }

    is_answered_ = true;
    if (found->list() == nullptr) co_return;
    for (const gotemplate::Value& one : *found->list()) {
      if (!is_chosen(text_in(one, "NodeID"), text_in(one, "NodePool"))) continue;
      const std::string of_csi = flag_in(one, "Schedulable") ? "ready" : "unavailable";
      volumes_.insert({text_in(one, "Name"), type, text_in(one, "Namespace"), text_in(one, "NodeID"),
                       type == "csi" ? of_csi : text_in(one, "State"), text_in(one, "ID")});
    }
  }

  io::Task<void> read_nodes() {
    schema::NodeListReply reply;
    const Result<> got = co_await context_.get_into("/v1/nodes", {}, &reply, "Nodes");
    for (const schema::NodeListStub& node : reply.nodes()) node_names_[node.id()] = node.name();
    if (!wants("named") && !wants("static")) co_return;

    if (got.ok()) is_answered_ = true;
    else context_.ui().warn("Named and static volumes are left out: " + got.error().message());

    for (const schema::NodeListStub& node : reply.nodes()) {
      if (!is_chosen(node.id(), node.node_pool())) continue;
      if (wants("named")) unasked_.push_back(node);
      for (const auto& [name, volume] : node.host_volumes()) {
        if (wants("static") && volume.id().empty())
          volumes_.insert({name, "static", "", node.id(), node.status() == "ready" ? "ready" : "unavailable"});
      }
    }
  }

  void add_named(const std::string& name, const std::string& space, const std::string& node_id, const char* state) {
    const std::string& asked = context_.options().space;
    if (asked == "*" || space == (asked.empty() ? "default" : asked))
      volumes_.insert({name, "named", space, node_id, state});
  }

  io::Task<Result<>> ask_node(const schema::NodeListStub& node) {
    if (node.status() != "ready") co_return Error(Code::kUnavailable, "it is " + node.status());

    http::Query query;
    query.add("node_id", node.id());
    schema::ContainerVolumesReply reply;
    STEPPE_CO_TRY_VOID(co_await context_.get_into("/v1/client/containers/volumes", std::move(query), &reply));
    for (const schema::ContainerVolume& one : reply.volumes()) add_named(one.name(), one.space(), node.id(), "ready");
    co_return Result<>();
  }

  // The servers know the named volumes that services have used.
  io::Task<void> recall_node(std::string id) {
    schema::HomeListReply reply;
    const Result<> got = co_await context_.get_into(std::format("/v1/node/{}/homes", id), {}, &reply);
    if (!got.ok()) co_return;

    for (const schema::Home& home : reply.homes()) {
      const auto copy = std::ranges::find(home.copies(), id, &schema::HomeCopy::node_id);
      if (copy == home.copies().end()) continue;
      for (const schema::HomeData& data : copy->data()) {
        if (data.kind() == model::kNamedVolume) add_named(data.name(), home.namespace_(), id, "unavailable");
      }
    }
  }

  io::Task<void> ask_nodes() {
    while (!unasked_.empty()) {
      const schema::NodeListStub node = std::move(unasked_.back());
      unasked_.pop_back();
      const Result<> asked = co_await ask_node(node);
      if (asked.ok()) continue;

      context_.ui().warn(std::format("Node {} may have more named volumes: {}", node.name(), asked.error().message()));
      co_await recall_node(node.id());
    }
  }

  Context& context_;
  const std::string type_, pool_, node_id_;
  std::set<ListedVolume> volumes_;
  std::map<std::string, std::string> node_names_;  // by id
  std::vector<schema::NodeListStub> unasked_;
  bool is_answered_ = false;
};

}  // namespace

io::Task<int> list_all_volumes(Context& context, const Flags& flags) {
  const std::string type = flags.text("type");
  if (!type.empty() && !std::ranges::contains(kVolumeTypes, std::string_view(type)))
    co_return usage(context, std::format("No such volume type \"{}\": give csi, host, named or static", type));

  Result<std::string> node = std::string();
  if (!flags.text("node").empty()) node = co_await node_by_name_or_id(context, flags.text("node"));
  if (!node.ok()) co_return usage(context, node.error().message());

  VolumeSurvey survey(context, flags, *node);
  if (!co_await survey.read()) co_return 1;
  if (flags.on("json")) co_return print_data(context, survey.as_json(), "");
  context.ui().line(survey.as_table(flags));
  co_return 0;
}

}  // namespace steppe::cli
