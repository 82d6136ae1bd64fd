#include "agent/scheduler/volume_check.h"

#include <algorithm>
#include <format>
#include <map>
#include <set>

#include "agent/model/group_data.h"
#include "agent/model/update_kind.h"
#include "agent/scheduler/feasibility.h"
#include "agent/schema/plan.pb.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/access.h"
#include "agent/volumes/csi_messages.h"
#include "agent/volumes/moves.h"
#include "agent/volumes/node_data.h"
#include "agent/volumes/offers.h"
#include "agent/volumes/rows.h"

namespace steppe::scheduler {
namespace {

using volumes::Use;

// The groups of allocations, each job version decoded once.
class AllocGroups {
 public:
  const schema::TaskGroup& of(const state::AllocView& alloc) {
    const auto [job, added] = jobs_.try_emplace(alloc.job().identity());
    if (added) job->second = alloc.job().decode();
    return in(job->second, alloc.task_group());
  }
  static const schema::TaskGroup& in(const schema::Job& job, std::string_view name) {
    const schema::TaskGroup* group = model::find_group(job, name);
    return group != nullptr ? *group : schema::TaskGroup::default_instance();
  }

 private:
  std::map<const void*, schema::Job> jobs_;  // never iterated
};

std::string no_capability(const schema::VolumeRequest& request) {
  const std::string fallback = request.read_only() ? "reading" : "writing";
  return std::format("has no capability for {}{}{}", request.access_mode().empty() ? fallback : request.access_mode(),
                     request.attachment_mode().empty() ? "" : " as ", request.attachment_mode());
}

// Returns the moves that may have stopped instances of the job.
std::vector<schema::VolumeMove> moves_of_job(const state::Snapshot& snapshot, const schema::Job& job) {
  std::vector<schema::VolumeMove> moves;
  snapshot.each_item(tables::kVolumeMoves, {}, state::Order::kForward, [&](const state::ItemView& item) {
    if (!item.value().contains(job.id())) return true;  // This spares decoding most rows.
    auto move = tables::kVolumeMoves.decode(item);
    if (move && move->space() == job.namespace_() && move->status() != volumes::kMoveFailed)
      moves.push_back(*std::move(move));
    return true;
  });
  return moves;
}

bool needs_volume_check(const state::Snapshot& snapshot, const schema::Job& job, const schema::TaskGroup& group) {
  return !group.volumes().empty() ||
         (snapshot.item_index(tables::kVolumeMoves) != 0 && model::may_have_data(job, group));
}

}  // namespace

class VolumeCheck::Checker {
 public:
  Checker(Proposed& proposed, const GroupAsk& ask)
      : proposed_(proposed), snapshot_(proposed.cluster().snapshot()), job_(*ask.job) {
    for (const auto& [name, request] : ask.group->volumes()) requests_.emplace(name, &request);
  }

  std::string refusal(uint32_t ordinal, std::string_view alloc_name) {
    if (std::string why = move_refusal(ordinal, alloc_name); !why.empty()) return why;
    for (const auto& [name, request] : requests_) {
      std::string why = request->type() == "csi" ? csi_refusal(ordinal, *request, alloc_name)
                                                 : host_refusal(ordinal, name, *request, alloc_name);
      if (!why.empty()) return why;
    }
    return {};
  }
  void forget() { users_.clear(); }

 private:
  // An instance that a move has stopped would start without its data anywhere else.
  std::string move_refusal(uint32_t ordinal, std::string_view alloc_name) {
    for (const schema::VolumeMove& move : moves_) {
      if (!std::ranges::contains(move.instances(), alloc_name)) continue;

      const bool on_source = proposed_.cluster().columns().id(ordinal).text() == move.source_node_id();
      if (move.status() == volumes::kMoveRunning && (on_source || job_.type() != "system"))
        return std::format("{}: volume {} is being moved", kMissingVolumes, move.name());
      if (on_source && (move.unsettled() || volumes::has_unusable_copy(proposed_.cluster().node(ordinal), move)))
        return std::format("{}: volume {} was moved to another node", kMissingVolumes, move.name());
    }
    return {};
  }

  std::string host_refusal(uint32_t ordinal, std::string_view name, const schema::VolumeRequest& request,
                           std::string_view alloc_name) {
    // check_node() has judged the others by what the node's configuration declares.
    if (!request.per_alloc() && snapshot_.item_index(tables::kHostVolumes) == 0) return {};
    const schema::Node& node = proposed_.cluster().node(ordinal);
    if (std::string why = host_volume_refusal(node, job_.namespace_(), name, request, alloc_name); !why.empty())
      return why;
    const std::string source = volumes::source_of(request, alloc_name);
    const std::string& id = volumes::find_offer(node, job_.namespace_(), source)->id();
    const auto refuse = [&](std::string_view why) {
      return std::format("{}: volume {} {}", kMissingVolumes, source, why);
    };
    const std::string key = volumes::key_of({job_.namespace_(), job_.id(), alloc_name, source});
    const auto claim = tables::kStickyClaims.find(snapshot_, key);
    if (request.sticky() && claim && claim->volume_id() != id)
      return refuse(std::format("is sticky, and claim {} names another node's", claim->id().substr(0, 8)));
    if (id.empty()) return {};
    const auto volume = tables::kHostVolumes.find(snapshot_, id);
    if (!volume) return refuse("is not known to the servers");
    if (volume->namespace_() != job_.namespace_()) return refuse("is in another namespace");
    if (volumes::is_fenced(volume->state()))
      return refuse(volume->state() == volumes::kMoved ? "was moved to another node" : "is being moved");
    const std::optional<Use> mine = volumes::use_of(request, volume->requested_capabilities());
    if (!mine) return refuse(no_capability(request));
    if (!volumes::is_exclusive(*volume)) return {};
    const auto stays = [&](const state::AllocView& other) {
      return !other.terminal() && other.ns() == job_.namespace_() &&
             volumes::clashes_with_group(*mine, *volume, groups_.of(other), other.name());
    };
    const auto comes = [&](const schema::Allocation* other) {
      return volumes::clashes_with_group(*mine, *volume, AllocGroups::in(job_, other->task_group()), other->name());
    };
    const bool taken =
        std::ranges::any_of(proposed_.live(ordinal), stays) || std::ranges::any_of(proposed_.placed(ordinal), comes);
    return taken ? refuse("has its single writer already") : std::string();
  }

  std::string csi_refusal(uint32_t ordinal, const schema::VolumeRequest& request, std::string_view alloc_name) {
    const std::string source = volumes::source_of(request, alloc_name);
    const auto [known, added] = csi_volumes_.try_emplace(source);
    if (added) known->second = volumes::find_csi_volume(snapshot_, job_.namespace_(), source);
    const std::optional<schema::CSIVolume>& volume = known->second;
    if (!volume || volume->deleting()) return "missing CSI Volume " + source;
    std::optional<Use> mine = volumes::use_of(request, volume->requested_capabilities());
    if (!mine) return std::format("CSI volume {} {}", source, no_capability(request));
    mine->node_id = proposed_.cluster().columns().id(ordinal).text();
    const auto plugin = volumes::node_plugin(snapshot_, volume->plugin_id(), mine->node_id);
    if (!plugin || !plugin->healthy())
      return std::format("CSI plugin {} is {} the node", volume->plugin_id(), plugin ? "unhealthy on" : "missing from");
    if (!volumes::reaches(plugin->node_info().accessible_topology(), *volume))
      return std::format("CSI volume {} is not accessible from the node's topology", source);
    if (const int64_t most = plugin->node_info().max_volumes(); most > 0 && others_on(ordinal, *volume) >= most)
      return std::format("CSI plugin {} has the maximum number of volumes on the node", volume->plugin_id());
    const auto clashes = [&](const Use& other) { return volumes::clash(volumes::Type::kCsi, *mine, other); };
    if (std::ranges::none_of(users_of(*volume), clashes)) return {};
    return std::format("CSI volume {} has exhausted its available {} claims", source,
                       mine->writes ? "writer" : "reader");
  }

  // How many other volumes of the same plugin the node's allocations use, or will.
  int64_t others_on(uint32_t ordinal, const schema::CSIVolume& volume) {
    std::set<std::string> keys;
    const auto note = [&](std::string_view space, const schema::TaskGroup& group, std::string_view alloc_name) {
      for (const auto& [name, request] : group.volumes()) {
        if (request.type() == "csi") keys.insert(volumes::key_of({space, volumes::source_of(request, alloc_name)}));
      }
    };
    for (const state::AllocView& alloc : proposed_.live(ordinal)) note(alloc.ns(), groups_.of(alloc), alloc.name());
    for (const schema::Allocation* alloc : proposed_.placed(ordinal))
      note(job_.namespace_(), AllocGroups::in(job_, alloc->task_group()), alloc->name());
    keys.erase(volumes::key_of({volume.namespace_(), volume.id()}));
    return std::ranges::count_if(keys, [&](const std::string& key) {
      const auto other = tables::kCsiVolumes.find(snapshot_, key);
      return other && other->plugin_id() == volume.plugin_id();
    });
  }

  // Who has claimed the volume, and those of this job that are about to.
  const std::vector<Use>& users_of(const schema::CSIVolume& volume) {
    const auto [known, added] = users_.try_emplace(volume.id());
    std::vector<Use>& users = known->second;
    const auto shared = [](const auto& one) { return one.access_mode() == "multi-node-multi-writer"; };
    if (!added || std::ranges::all_of(volume.requested_capabilities(), shared)) return users;
    const auto stays = [&](const state::AllocView& alloc) {
      return !alloc.terminal() && !proposed_.stopped(alloc.id());
    };
    const auto note = [&](const schema::TaskGroup& group, std::string_view alloc_name, const std::string& node_id) {
      for (const auto* request : volumes::requests_for(group, alloc_name, volumes::Type::kCsi, volume.id())) {
        const std::optional<Use> use = volumes::use_of(*request, volume.requested_capabilities());
        if (use) users.emplace_back(*use).node_id = node_id;
      }
    };
    for (const schema::CSIClaim& claim : volume.claims()) {
      const auto alloc = volumes::find_alloc(snapshot_, claim.alloc_id());
      if (alloc && stays(*alloc)) users.push_back(volumes::use_of(claim));
    }
    for (const auto& alloc : snapshot_.allocs_by_job(job_.namespace_(), job_.id(), state::Incarnation::kAny)) {
      if (stays(alloc)) note(groups_.of(alloc), alloc.name(), alloc.node_id().text());
    }
    for (const schema::Allocation* alloc : proposed_.all_placed())
      note(AllocGroups::in(job_, alloc->task_group()), alloc->name(), alloc->node_id());
    return users;
  }

  Proposed& proposed_;
  const state::Snapshot& snapshot_;
  const schema::Job& job_;
  const std::vector<schema::VolumeMove> moves_ = moves_of_job(snapshot_, job_);
  std::map<std::string_view, const schema::VolumeRequest*> requests_;  // in a fixed order, for the reason's sake
  AllocGroups groups_;
  std::map<std::string, std::optional<schema::CSIVolume>> csi_volumes_;
  std::map<std::string, std::vector<Use>> users_;  // by volume
};

VolumeCheck::VolumeCheck(Proposed& proposed, const GroupAsk& ask)
    : checker_(!needs_volume_check(proposed.cluster().snapshot(), *ask.job, *ask.group)
                   ? nullptr
                   : std::make_unique<Checker>(proposed, ask)) {}
VolumeCheck::~VolumeCheck() = default;

std::string VolumeCheck::refusal(uint32_t ordinal, std::string_view alloc_name) {
  return checker_ ? checker_->refusal(ordinal, alloc_name) : std::string();
}

void VolumeCheck::forget() {
  if (checker_) checker_->forget();
}

bool is_volume_refusal(std::string_view refusal) {
  return refusal.starts_with(kMissingVolumes) || refusal.starts_with("CSI ") || refusal.starts_with("missing CSI ");
}

std::string host_volume_clash(const state::Snapshot& snapshot, const schema::Plan& plan, const schema::Node& node) {
  const auto placed = plan.node_allocation().find(node.id());
  const auto id = NodeId::parse(node.id());
  if (node.host_volumes().empty() || placed == plan.node_allocation().end() || !id.ok()) return {};
  std::set<std::string> leaving;
  for (const auto* lists : {&plan.node_update(), &plan.node_preemptions()}) {
    if (const auto list = lists->find(node.id()); list != lists->end()) {
      for (const schema::Allocation& alloc : list->second.items()) leaving.insert(alloc.id());
    }
  }
  AllocGroups groups;
  for (const schema::Allocation& alloc : placed->second.items()) {
    if (alloc.create_index() != 0) continue;
    for (const auto& [name, request] : AllocGroups::in(plan.job(), alloc.task_group()).volumes()) {
      const auto* offer = volumes::find_offer(node, plan.job().namespace_(), volumes::source_of(request, alloc.name()));
      if (request.type() == "csi" || offer == nullptr) continue;
      const auto volume = tables::kHostVolumes.find(snapshot, offer->id());
      if (volume && volumes::is_fenced(volume->state())) return std::format("volume {} is being moved", volume->name());
      if (!volume || !volumes::is_exclusive(*volume)) continue;
      const std::optional<Use> mine = volumes::use_of(request, volume->requested_capabilities());
      for (const state::AllocView& other : snapshot.allocs_by_node(*id)) {
        if (!mine || other.terminal() || other.ns() != volume->namespace_() || leaving.contains(other.id().text()))
          continue;
        if (volumes::clashes_with_group(*mine, *volume, groups.of(other), other.name()))
          return std::format("volume {} has its single writer already", volume->name());
      }
    }
  }
  return {};
}

}  // namespace steppe::scheduler
