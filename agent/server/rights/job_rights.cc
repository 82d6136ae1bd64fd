#include "agent/server/rights/job_rights.h"

#include <format>
#include <optional>

#include "agent/server/rights/task_reads.h"
#include "agent/server/services/connect_names.h"
#include "agent/server/services/service_rows.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::rights {
namespace {

constexpr int kMostWarnings = 20;

void add_reads(const TaskRules& rules, const std::string& task, const std::set<endpoint::Right>& reads,
               schema::JobRightsReply& out) {
  std::vector<endpoint::Right> missing;
  for (const endpoint::Right& right : reads) {
    const Standing standing = rules.standing(right);
    const bool filtered_on_purpose = standing == Standing::kDenied && right.kind == endpoint::Right::Kind::kPrefix;
    if (standing == Standing::kHeld || filtered_on_purpose) continue;

    std::string clause = std::format("task \"{}\" may not {}", task, describe(right));
    if (standing == Standing::kMissing) {
      missing.push_back(right);
    } else {
      clause += standing == Standing::kDenied ? ": a policy denies it" : ": its name needs a policy written by hand";
      out.add_withheld(clause);
    }
    out.add_missing(std::move(clause));
  }
  if (missing.empty()) return;

  schema::ACLPolicy& policy = *out.add_policies() = rules.policy_for(missing);
  policy.set_description("Granted for the job's templates and secrets");
}

void add_calls(const state::Snapshot& snapshot, const schema::Job& job, Acls acls, schema::JobRightsReply& out) {
  for (const ServiceCall& call : upstreams_of(job)) {
    const Standing standing = standing_of(snapshot, call, acls);
    if (standing == Standing::kDenied) {
      const std::string clause = describe(call) + ": an intention denies it";
      out.add_missing(clause);
      out.add_withheld(clause);
    } else if (standing == Standing::kMissing) {
      out.add_missing(describe(call) + ": no intention allows it");
      schema::Intention& intention = *out.add_intentions();
      intention.set_source(call.source);
      intention.set_destination(call.destination);
      intention.set_action("allow");
      intention.set_description("Granted for a job's upstream");
    }
  }
}

}  // namespace

std::set<ServiceCall> upstreams_of(const schema::Job& job) {
  std::set<ServiceCall> calls;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Service& service : group.services()) {
      for (const schema::ConsulUpstream& upstream : service.connect().sidecar_service().proxy().upstreams())
        calls.insert({lower(service.name()), lower(upstream.destination_name())});
    }
  }
  return calls;
}

Standing standing_of(const state::Snapshot& snapshot, const ServiceCall& call, Acls acls) {
  if (!server::is_connect_name(call.source) || !server::is_connect_name(call.destination)) return Standing::kUnnamable;

  // This is the order of catalog::deciding_intention().
  const std::string exact = call.destination + "/" + call.source;
  for (const std::string& id : {exact, call.destination + "/*", "*/" + call.source, std::string("*/*")}) {
    const auto item = snapshot.item(tables::kIntentions, id);
    if (!item) continue;

    if (tables::kIntentions.decode_or_blank(*item).action() == "allow") return Standing::kHeld;
    return id == exact ? Standing::kDenied : Standing::kMissing;
  }
  return acls == Acls::kOn ? Standing::kMissing : Standing::kHeld;
}

std::string describe(const ServiceCall& call) {
  return std::format("service \"{}\" may not call \"{}\"", call.source, call.destination);
}

schema::JobRightsReply missing_rights(const state::Snapshot& snapshot, const schema::Job& job, Acls acls) {
  schema::JobRightsReply out;
  add_calls(snapshot, job, acls, out);
  if (acls == Acls::kOff) return out;

  const std::string& id = job.parent_id().empty() ? job.id() : job.parent_id();
  std::optional<std::vector<schema::ACLPolicy>> policies;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      const std::set<endpoint::Right> reads = reads_of(job, group, task);
      if (reads.empty()) continue;

      if (!policies) policies = policies_of_job(snapshot, job.namespace_(), id);
      add_reads(TaskRules(*policies, {job.namespace_(), id, group.name(), task.name(), ""}), task.name(), reads, out);
    }
  }
  return out;
}

std::vector<std::string> warnings_of(const schema::JobRightsReply& rights) {
  const int shown = std::min(rights.missing_size(), kMostWarnings);
  std::vector<std::string> warnings(rights.missing().begin(), rights.missing().begin() + shown);
  if (rights.missing_size() > shown)
    warnings.push_back(std::format("{} more rights are missing", rights.missing_size() - shown));

  if (rights.missing_size() > rights.withheld_size())
    warnings.emplace_back(
        "`steppe job run -grant` creates each missing ACL policy and intention, and `steppe job plan -grant` shows "
        "them");
  return warnings;
}

}  // namespace steppe::rights
