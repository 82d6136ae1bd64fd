#include "agent/server/rights/job_rights.h"

#include <format>
#include <optional>

#include "agent/acl/reads/task_reads.h"
#include "agent/endpoint/denial.h"
#include "agent/model/advice/command_line.h"
#include "agent/server/services/connect_names.h"
#include "agent/server/services/service_rows.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::rights {
namespace {

constexpr int kMostWarnings = 20;

void withhold_wide(const std::string& clause, schema::JobRightsReply& out) {
  out.add_missing(clause);
  out.add_withheld(clause);
  out.add_wide(clause);
}

std::string why_team_may_not(const endpoint::Right& right, std::string_view space) {
  if (is_wide(right, space)) return std::format("only a management token can let a job {}", describe(right));

  const std::string path = right.kind == endpoint::Right::Kind::kPrefix ? right.name + "*" : right.name;
  return std::format("a token grants only what it may do itself, and this one may not {}. A policy gives that with: {}",
                     describe(right), endpoint::lack_of_variable(right.access, right.space, path).rule);
}

void add_reads(const TaskRules& rules, const endpoint::Workload& task, const std::set<endpoint::Right>& reads,
               const GrantScope& scope, schema::JobRightsReply& out) {
  std::vector<endpoint::Right> missing;
  for (const endpoint::Right& right : reads) {
    const Standing standing = rules.standing(right);
    const bool filtered_on_purpose = standing == Standing::kDenied && right.kind == endpoint::Right::Kind::kPrefix;
    if (standing == Standing::kHeld || filtered_on_purpose) continue;

    std::string clause = std::format("task \"{}\" may not {}", task.task, describe(right));
    const bool wide = is_wide(right, task.space) && (scope.team || !is_single_key(right));
    if (standing == Standing::kMissing && wide && !scope.wide) {
      withhold_wide(clause + ": that reaches beyond the job's namespace", out);
      continue;
    }

    if (standing == Standing::kMissing) {
      missing.push_back(right);
      if (scope.team && (wide || !scope.team->covers(rules.policy_for({&right, 1}))))
        out.add_refused(why_team_may_not(right, task.space));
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

void add_calls(const state::Snapshot& snapshot, const schema::Job& job, Acls acls, const GrantScope& scope,
               schema::JobRightsReply& out) {
  const auto is_foreign = [&](const std::string& service) {
    return server::namespace_of_name(snapshot, service).value_or(job.namespace_()) != job.namespace_();
  };
  for (const ServiceCall& call : upstreams_of(job)) {
    const Standing standing = standing_of(snapshot, call, acls);
    if (standing == Standing::kDenied) {
      const std::string clause = describe(call) + ": an intention denies it";
      out.add_missing(clause);
      out.add_withheld(clause);
    } else if (standing == Standing::kMissing && !scope.wide &&
               (is_foreign(call.source) || is_foreign(call.destination))) {
      withhold_wide(describe(call) + ": that reaches beyond the job's namespace", out);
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

schema::JobRightsReply missing_rights(const state::Snapshot& snapshot, const schema::Job& job, Acls acls,
                                      const GrantScope& scope) {
  schema::JobRightsReply out;
  out.set_by_team(true);  // UPGRADE-FROM(0.3.0): without this its command line creates policies, which outlast the job.
  add_calls(snapshot, job, acls, scope, out);
  if (acls == Acls::kOff) return out;

  const std::string& id = job.parent_id().empty() ? job.id() : job.parent_id();
  std::optional<std::vector<schema::ACLPolicy>> policies;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      const std::set<endpoint::Right> reads = reads_of(job, group, task);
      if (reads.empty()) continue;

      if (!policies) policies = policies_of_job(snapshot, job.namespace_(), id);
      const endpoint::Workload workload{job.namespace_(), id, group.name(), task.name(), ""};
      add_reads(TaskRules(*policies, workload), workload, reads, scope, out);
    }
  }
  return out;
}

std::vector<std::string> warnings_of(const schema::Job& job, const schema::JobRightsReply& rights) {
  const int shown = std::min(rights.missing_size(), kMostWarnings);
  std::vector<std::string> warnings(rights.missing().begin(), rights.missing().begin() + shown);
  if (rights.missing_size() > shown)
    warnings.push_back(std::format("{} more rights are missing", rights.missing_size() - shown));

  if (rights.missing_size() > rights.withheld_size())
    warnings.emplace_back(
        "`steppe job run -grant` creates each missing ACL policy and intention, and `steppe job plan -grant` shows "
        "them");
  if (!rights.wide().empty())
    warnings.emplace_back("an administrator can grant what reaches beyond the namespace with " +
                          CommandLine("job grant -wide").in(job.namespace_()).operand(job.id()).quoted());
  return warnings;
}

}  // namespace steppe::rights
