#include "agent/os/rollout/selection.h"

#include <algorithm>
#include <format>
#include <map>
#include <set>

#include "agent/model/update_kind.h"
#include "agent/os/images/fit.h"
#include "agent/os/rollout/rows.h"
#include "agent/os/rollout/rules.h"
#include "agent/os/rollout/sources.h"
#include "agent/os/rollout/spec.h"
#include "agent/schema/job.pb.h"
#include "agent/server/core/servers.h"
#include "agent/state/node_meta.h"
#include "init/base/text.h"

namespace steppe::rollout {
namespace {

using Patterns = google::protobuf::RepeatedPtrField<std::string>;

constexpr size_t kReasonsShown = 5;

bool one_matches(const Patterns& patterns, std::string_view text) {
  return patterns.empty() ||
         std::ranges::any_of(patterns, [&](const std::string& one) { return glob_match(one, text); });
}

bool is_meant(const schema::RolloutSpec& spec, const state::NodeView& node, const state::NodeMeta& meta,
              const schema::MachineHardware& hardware) {
  for (const auto& [key, pattern] : spec.meta()) {
    const auto value = meta.find(key);
    if (value == meta.end() || !glob_match(pattern, value->second)) return false;
  }
  const auto of_hardware = [&](const std::string& text) { return one_matches(spec.hardware(), text); };
  return one_matches(spec.node_pools(), node.pool()) && one_matches(spec.node_classes(), node.node_class()) &&
         one_matches(spec.datacenters(), node.datacenter()) &&
         (spec.hardware().empty() || of_hardware(hardware_class(hardware)) ||
          std::ranges::any_of(hardware.pci(), of_hardware));
}

// Whether machines trust the image's signer, worked out once for each set of keys.
class Trust {
 public:
  Trust(const state::Snapshot& snapshot, const schema::Image& image) : snapshot_(snapshot), image_(image) {}

  bool of(const schema::MachineReport& machine) {
    const auto [known, first] = known_.try_emplace({machine.keys().begin(), machine.keys().end()});
    if (!first) return known->second;
    std::vector<std::string> certificates;
    for (const std::string& key : machine.keys()) {
      if (const auto row = snapshot_.item(kCertificateItems, key)) certificates.push_back(row->value());
    }
    return known->second = images::trusted_signer(image_, std::move(certificates)).ok();
  }

 private:
  const state::Snapshot& snapshot_;
  const schema::Image& image_;
  std::map<std::vector<std::string>, bool> known_;
};

endpoint::Outcome<> check_the_check_job(const state::Snapshot& snapshot, const schema::RolloutSpec& spec) {
  if (spec.check_job().empty()) return {};
  const auto job = snapshot.job(spec.check_namespace(), spec.check_job());
  if (job && job->parameterized() && !job->periodic() && job->type() == state::JobType::kBatch) return {};
  return endpoint::bad_request(
      std::format(R"(check_job: "{}" in namespace "{}" {}: it has to be a batch job with a `parameterized` block)",
                  spec.check_job(), spec.check_namespace(), job ? "is of another kind" : "is not registered"));
}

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
      if (same && one.failed()) failed.insert(one.name());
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
    if (current > 0) return {400, Code::kExists, "all machines that are meant run this image already"};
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

std::string hardware_class(const schema::MachineHardware& hardware) {
  uint32_t mark = 0;
  for (const std::string& device : hardware.pci()) mark = crc32c(as_bytes(device), mark);
  const std::string& model = hardware.product().empty() ? hardware.board() : hardware.product();
  const std::string name(trim(hardware.vendor() + " " + model));
  return (name.empty() ? "unknown" : name) + (hardware.pci().empty() ? "" : std::format(" #{:04x}", mark & 0xffff));
}

endpoint::Outcome<Selection> select_nodes(const state::Snapshot& snapshot, schema::RolloutSpec spec) {
  STEPPE_TRY_VOID(complete_spec(spec));
  STEPPE_TRY_VOID(check_the_check_job(snapshot, spec));
  STEPPE_TRY(const std::vector<schema::Image> builds, find_images(snapshot, spec.image()));
  const auto downgrade = spec.downgrade() ? upgrade::Downgrade::kAllow : upgrade::Downgrade::kRefuse;
  const std::vector<server::ServerInfo> servers = server::stored_servers(snapshot);
  std::map<std::string, Trust> trusts;  // by digest
  Selection out;
  std::vector<schema::RolloutNode> taking;
  std::set<std::string> serving;
  int64_t current = 0;
  schema::MachineReport machine;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    const std::string id = node.id().text();
    if (!read_row(snapshot, kMachineItems, id, machine)) return true;
    const state::NodeMeta meta = state::meta_of(snapshot, node);
    if (!is_meant(spec, node, meta, machine.hardware())) return true;
    const auto fitting = std::ranges::find(builds, machine.arch(), &schema::Image::arch);
    const schema::Image& image = fitting == builds.end() ? builds.front() : *fitting;
    Trust& trust = trusts.try_emplace(image.digest(), snapshot, image).first->second;
    if (machine.digest() == image.digest()) return ++current > 0;
    schema::RolloutNode row;
    row.set_node_id(id);
    row.set_name(std::string(node.name()));
    row.set_address(machine.address());
    row.set_neighbourhood(neighbourhood_of(node.datacenter(), machine.address()));
    if (image.digest() != builds.front().digest()) give_own_image(image, row);
    row.set_hardware(hardware_class(machine.hardware()));
    if (const auto rack = meta.find("rack"); rack != meta.end()) row.set_rack(std::string(rack->second));
    row.set_from_version(machine.version());
    row.set_reason(images::refusal_of(image, machine, downgrade));
    if (row.reason().empty() && !trust.of(machine))
      row.set_reason("it takes no images that are signed by " + image.signer());
    row.set_state(std::string(phase_name(row.reason().empty() ? Phase::kPending : Phase::kSkipped)));
    if (row.reason().empty() && server::find_server(servers, machine.server_id()) != nullptr) serving.insert(id);
    (row.reason().empty() ? taking : out.nodes).push_back(std::move(row));
    return true;
  });
  if (taking.empty()) return nobody_takes_it(out.nodes, current);
  if (!serving.empty() && servers.size() < 3) {
    out.warnings.push_back(std::format("with {} the cluster has no leader while a server restarts; tasks go on",
                                       servers.size() == 1 ? "one server" : "two servers"));
  }
  put_in_order(taking, serving);
  (*out.rollout.mutable_nodes())["pending"] = static_cast<int64_t>(taking.size());
  if (!out.nodes.empty()) (*out.rollout.mutable_nodes())["skipped"] = static_cast<int64_t>(out.nodes.size());
  std::ranges::move(taking, std::back_inserter(out.nodes));
  *out.rollout.mutable_spec() = std::move(spec);
  out.rollout.set_digest(builds.front().digest());
  out.rollout.set_version(builds.front().version());
  out.rollout.set_size(builds.front().size());
  for (size_t i = 1; i < builds.size(); ++i) out.rollout.add_other_digests(builds[i].digest());
  out.rollout.set_status("running");
  list_hardware(snapshot, out);
  return out;
}

}  // namespace steppe::rollout
