#include "agent/os/rollout/selection.h"

#include <algorithm>
#include <format>
#include <map>
#include <set>

#include "agent/fleets/selector.h"
#include "agent/model/update_kind.h"
#include "agent/os/images/fit.h"
#include "agent/os/rollout/profile_rows.h"
#include "agent/os/rollout/readmission.h"
#include "agent/os/rollout/rows.h"
#include "agent/os/rollout/rules.h"
#include "agent/os/rollout/sources.h"
#include "agent/os/rollout/spec.h"
#include "agent/schema/job.pb.h"
#include "agent/server/core/servers.h"
#include "agent/state/node_meta.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::rollout {
namespace {

constexpr size_t kReasonsShown = 5;

// One of each rack, then the next of each: nodes that follow each other may then go together.
void put_in_order(std::vector<schema::RolloutNode>& nodes, const std::set<std::string>& servers) {
  std::vector<std::tuple<bool, int64_t, std::string, std::string, size_t>> keys;
  keys.reserve(nodes.size());
  for (size_t i = 0; i < nodes.size(); ++i) {
    keys.emplace_back(servers.contains(nodes[i].node_id()), 0, nodes[i].rack(), nodes[i].name(), i);
  }
  std::ranges::sort(keys);
  std::map<std::string, int64_t> ranks;
  for (auto& [serves, rank, rack, name, at] : keys) rank = ranks[rack]++;
  std::ranges::sort(keys);
  std::vector<schema::RolloutNode> ordered;
  ordered.reserve(nodes.size());
  for (const auto& key : keys) {
    ordered.push_back(std::move(nodes[std::get<size_t>(key)]));
    ordered.back().set_position(static_cast<int64_t>(ordered.size()));
  }
  nodes = std::move(ordered);
}

// A class on which this very image failed before begins paused.
void list_hardware(const state::Snapshot& snapshot, Selection& out) {
  std::set<std::string> all, failed;
  for (const schema::RolloutNode& node : out.nodes) all.insert(node.hardware());
  for (const schema::Rollout& before : stored_rollouts(snapshot)) {
    for (const schema::RolloutHardware& one : before.hardware()) {
      const bool same = rolls_out(before, out.rollout.digest()) || rolls_out(out.rollout, before.digest());
      if (same && one.failed() && before.profiles().empty() && out.rollout.profiles().empty())
        failed.insert(one.name());
    }
  }
  for (const std::string& name : all) {
    schema::RolloutHardware& one = *out.rollout.add_hardware();
    one.set_name(name);
    one.set_paused(failed.contains(name));
    if (one.paused()) {
      out.warnings.push_back(
          std::format("this image failed on {} before: those nodes wait for `rollout resume`", name));
    }
  }
}

// Only neighbours with the same image can pass it on.
void give_own_image(const schema::Image& image, schema::RolloutNode& row) {
  row.set_digest(image.digest());
  row.set_size(image.size());
  if (!row.neighbourhood().empty()) *row.mutable_neighbourhood() += " " + image.arch();
}

endpoint::Failure nobody_takes_it(const std::vector<schema::RolloutNode>& refusing, int64_t current) {
  if (refusing.empty()) {
    if (current > 0) return {400, Code::kExists, "all selected machines run this image already"};
    return endpoint::bad_request("no machine matches: `steppe rollout machines` lists those there are");
  }
  std::map<std::string, std::vector<std::string>> by_reason;
  for (const schema::RolloutNode& node : refusing) by_reason[node.reason()].push_back(node.name());
  std::string text = "no machine would take this image:";
  size_t shown = 0;
  for (const auto& [reason, names] : by_reason) {
    if (++shown > kReasonsShown) break;
    const std::string more = names.size() > 1 ? std::format(" and {} more", names.size() - 1) : "";
    text += std::format("\n  {}{}: {}", std::ranges::min(names), more, reason);
  }
  return endpoint::bad_request(std::move(text));
}

}  // namespace

endpoint::Outcome<> check_the_check_job(const state::Snapshot& snapshot, const schema::RolloutSpec& spec) {
  if (spec.check_job().empty()) return {};
  const auto job = snapshot.job(spec.check_namespace(), spec.check_job());
  if (job && job->parameterized() && !job->periodic() && job->type() == state::JobType::kBatch) return {};
  return endpoint::bad_request(
      std::format(R"(check_job: "{}" in namespace "{}" {}: it has to be a batch job with a `parameterized` block)",
                  spec.check_job(), spec.check_namespace(), job ? "is of another kind" : "is not registered"));
}

endpoint::Outcome<> check_patterns_match(const state::Snapshot& snapshot, const schema::RolloutSpec& spec) {
  std::set<std::string> pools, classes, datacenters;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    pools.emplace(node.pool());
    classes.emplace(node.node_class());
    datacenters.emplace(node.datacenter());
    return true;
  });

  const auto check = [](const char* what, const auto& patterns, std::set<std::string>& known) -> endpoint::Outcome<> {
    for (const std::string& pattern : patterns) {
      if (std::ranges::any_of(known, [&](const std::string& name) { return glob_match(pattern, name); })) continue;
      known.erase("");
      const std::string others = known.empty() ? "none" : join({known.begin(), known.end()}, ", ");
      return endpoint::bad_request(std::format("no node has the {} \"{}\". Nodes have: {}", what, pattern, others));
    }
    return {};
  };
  STEPPE_TRY_VOID(check("pool", spec.node_pools(), pools));
  STEPPE_TRY_VOID(check("class", spec.node_classes(), classes));
  return check("datacenter", spec.datacenters(), datacenters);
}

const schema::Image& build_for(const std::vector<schema::Image>& builds, const schema::MachineReport& machine) {
  const auto fitting = std::ranges::find(builds, machine.arch(), &schema::Image::arch);
  return fitting == builds.end() ? builds.front() : *fitting;
}

schema::RolloutNode TurnMaker::turn_of(const KnownMachine& machine) {
  schema::RolloutNode row;
  row.set_node_id(machine.id);
  row.set_name(std::string(machine.node.name()));
  row.set_hardware(fleets::hardware_class(machine.report.hardware()));
  if (const auto rack = machine.meta.find("rack"); rack != machine.meta.end()) row.set_rack(std::string(rack->second));
  row.set_from_version(machine.report.version());
  row.set_diskless(machine.report.diskless());
  row.set_state(std::string(phase_name(Phase::kPending)));

  if (server::find_server(servers_, machine.report.server_id()) != nullptr) serving_.insert(machine.id);
  return row;
}

bool TurnMaker::is_trusted(const schema::Image& image, const schema::MachineReport& machine) {
  std::vector<std::string> question(machine.keys().begin(), machine.keys().end());
  question.push_back(image.digest());
  const auto [known, first] = trusted_.try_emplace(std::move(question));
  if (!first) return known->second;

  std::vector<std::string> certificates;
  for (const std::string& key : machine.keys()) {
    if (const auto row = snapshot_.item(tables::kImageCertificates, key)) certificates.push_back(row->value());
  }
  return known->second = images::trusted_signer(image, std::move(certificates)).ok();
}

std::string TurnMaker::admit_image(const KnownMachine& machine, const schema::Image& image,
                                   const schema::RolloutSpec& spec, schema::RolloutNode& row,
                                   const std::vector<std::string>* extensions) {
  const schema::MachineReport& report = machine.report;
  const auto downgrade = spec.downgrade() ? upgrade::Downgrade::kAllow : upgrade::Downgrade::kRefuse;
  if (std::string why = images::refusal_of(image, report, downgrade, extensions); !why.empty()) return why;
  if (!is_trusted(image, report)) return "it takes no images that are signed by " + image.signer();

  if (report.has_slots()) {
    row.set_address(report.address());
    row.set_neighbourhood(neighbourhood_of(machine.node.datacenter(), report.address()));
    return "";
  }

  if (serving_.contains(machine.id)) return "it is a diskless server, which needs an approval after each start";
  if (!snapshot_.item(tables::kNetbootSettings, "settings")) return "it is diskless, and network boot is off";
  if (std::string why = why_not_readmitted(snapshot_, report, machine.node.pool()); !why.empty()) return why;
  for (const std::string& id : boot_ids_of(report)) {
    row.add_boot_ids(id);
    if (const auto pin = snapshot_.item(tables::kNetbootPins, id)) row.set_former_pin(pin->value());
  }
  return "";
}

void TurnMaker::arrange(std::vector<schema::RolloutNode> turns, Selection& out) const {
  const auto serves = [&](const schema::RolloutNode& row) { return serving_.contains(row.node_id()); };
  if (servers_.size() < 3 && std::ranges::any_of(turns, serves)) {
    out.warnings.push_back(std::format("with {} the cluster has no leader while a server restarts; tasks go on",
                                       servers_.size() == 1 ? "one server" : "two servers"));
  }
  if (std::ranges::any_of(turns, [](const schema::RolloutNode& row) { return !row.boot_ids().empty(); }))
    out.warnings.emplace_back("diskless machines get the image by network boot, from which anybody can download it");

  put_in_order(turns, serving_);
  (*out.rollout.mutable_nodes())["pending"] = static_cast<int64_t>(turns.size());
  if (!out.nodes.empty()) (*out.rollout.mutable_nodes())["skipped"] = static_cast<int64_t>(out.nodes.size());
  std::ranges::move(turns, std::back_inserter(out.nodes));
  out.rollout.set_status("running");
  list_hardware(snapshot_, out);
}

endpoint::Outcome<Selection> select_nodes(const state::Snapshot& snapshot, schema::RolloutSpec spec) {
  STEPPE_TRY_VOID(complete_spec(spec));
  STEPPE_TRY_VOID(check_the_check_job(snapshot, spec));
  STEPPE_TRY(const std::vector<schema::Image> builds, find_images(snapshot, spec.image()));
  return select_among(snapshot, std::move(spec), builds, nullptr);
}

endpoint::Outcome<Selection> select_among(const state::Snapshot& snapshot, schema::RolloutSpec spec,
                                          const std::vector<schema::Image>& builds,
                                          const std::set<std::string>* nodes) {
  const std::vector<schema::Profile> profiles = stored_profiles(snapshot);
  const std::vector<Layer> layers = target_layers(profiles);

  TurnMaker maker(snapshot);
  Selection out;
  std::vector<schema::RolloutNode> taking;
  int64_t current = 0;
  each_machine(snapshot, [&](const KnownMachine& machine) {
    if (!selects(spec, machine) || (nodes != nullptr && !nodes->contains(machine.id))) return;
    const schema::Image& image = build_for(builds, machine.report);
    if (runs_image(machine.report, image)) {
      ++current;
      return;
    }

    schema::RolloutNode row = maker.turn_of(machine);
    if (const Layer* layer = image_layer(layers, machine))
      row.set_reason(std::format("the profile {} names its image: change that instead", layer->profile->name()));
    else row.set_reason(maker.admit_image(machine, image, spec, row));

    if (image.digest() != builds.front().digest()) give_own_image(image, row);
    if (!row.reason().empty()) row.set_state(std::string(phase_name(Phase::kSkipped)));
    (row.reason().empty() ? taking : out.nodes).push_back(std::move(row));
  });

  const auto unreported = nodes == nullptr ? unreported_machines(snapshot, spec) : std::vector<KnownMachine>();
  if (taking.empty() && out.nodes.empty() && !unreported.empty()) {
    return endpoint::Failure(400, Code::kExists,
                             std::format("{} has not yet reported its image, and no other machine needs this one: "
                                         "roll out again once `steppe rollout machines` lists it",
                                         maker.turn_of(unreported.front()).name()));
  }
  if (taking.empty()) return nobody_takes_it(out.nodes, current);

  for (const KnownMachine& machine : unreported) {
    schema::RolloutNode& row = out.nodes.emplace_back(maker.turn_of(machine));
    row.set_state(std::string(phase_name(Phase::kSkipped)));
    row.set_reason("it had not yet reported its image: roll out again once `steppe rollout machines` lists it");
  }

  *out.rollout.mutable_spec() = std::move(spec);
  out.rollout.set_digest(builds.front().digest());
  out.rollout.set_version(builds.front().version());
  out.rollout.set_size(builds.front().size());
  for (size_t i = 1; i < builds.size(); ++i) out.rollout.add_other_digests(builds[i].digest());
  maker.arrange(std::move(taking), out);
  return out;
}

}  // namespace steppe::rollout
