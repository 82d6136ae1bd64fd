#include "agent/folders/object_rights.h"

#include <algorithm>
#include <format>
#include <map>
#include <set>

#include "agent/acl/reads/task_reads.h"
#include "agent/model/settings/job_settings.h"
#include "agent/server/access/acl_endpoint.h"
#include "init/base/text.h"

namespace steppe::folders {
namespace {

using endpoint::Lack;
using endpoint::VariableAccess;
using enum endpoint::Capability;

struct KindRights {
  std::string_view kind;
  endpoint::Capability read, write;
};

// The other kinds are for management tokens. Any other token's list of them may be incomplete.
constexpr KindRights kKindRights[] = {
    {"job", kReadJob, kSubmitJob},
    {"grant", kReadJob, kSubmitJob},
    {"volume", kHostVolumeRead, kHostVolumeCreate},
    {"CSI volume", kCsiReadVolume, kCsiWriteVolume},
    {"node pool", kNodePoolRead, kNodePoolWrite},
    {"quota", kQuotaRead, kQuotaWrite},
    {"settings", kOperatorRead, kOperatorWrite},
    {"scheduler", kOperatorRead, kOperatorWrite},
    {"autopilot", kOperatorRead, kOperatorWrite},
    {"connect", kOperatorRead, kOperatorWrite},
    {"connect name", kOperatorRead, kOperatorWrite},
    {"intention", kOperatorRead, kOperatorWrite},
    {"public addresses", kOperatorRead, kManagement},
    {"backup", kOperatorRead, kManagement},
    {"snapshot schedule", kOperatorRead, kManagement},
    {"notification", kOperatorRead, kManagement},
    {"channel", kOperatorRead, kManagement},
    {"network boot", kNodeRead, kManagement},
    {"netboot machine", kNodeRead, kManagement},
};

KindRights rights_of(const schema::FolderKey& key) {
  const auto* found = std::ranges::find(kKindRights, key.kind(), &KindRights::kind);
  return found == std::end(kKindRights) ? KindRights{"", kManagement, kManagement} : *found;
}

bool holds(const endpoint::Identity& who, endpoint::Capability capability, const schema::FolderKey& key) {
  return key.kind() == "node pool" ? who.allows_pool(capability, key.name()) : who.allows(capability, key.namespace_());
}

Lack lack_for(endpoint::Capability capability, const schema::FolderKey& key) {
  if (capability == kManagement) return {"a management token", ""};
  if (key.kind() == "node pool") return endpoint::lack_of_pool(capability, key.name());
  return endpoint::lack_of({capability}, key.namespace_());
}

bool is_project(const schema::FolderObject& object) { return object.job().meta().contains(job_settings::kCompose.key); }

// What a plan uses if it has the right, and what a project's later versions are likely to need.
std::vector<Lack> further_rights(const schema::FolderObject& object, bool is_granted) {
  const schema::FolderKey& key = object.key();
  const std::string& space = key.namespace_();
  std::vector<Lack> rights;
  if (endpoint::namespaced(rights_of(key).read) || key.kind() == "node pool")
    rights.push_back(lack_for(rights_of(key).read, key));
  if (key.kind() == "node pool") rights.push_back(lack_for(kNodePoolDelete, key));
  if (key.kind() == "volume")
    rights.insert(rights.end(), {lack_for(kNodeRead, key), lack_for(kHostVolumeRegister, key)});
  if (key.kind() == "CSI volume") rights.push_back(lack_for(kPluginRead, key));

  if (is_project(object)) {
    rights.insert(rights.end(), {lack_for(kListJobs, key), lack_for(kHostVolumeRead, key)});
    for (const VariableAccess access : {VariableAccess::kRead, VariableAccess::kWrite, VariableAccess::kDestroy})
      rights.push_back(endpoint::lack_of_variable(access, space, std::format("nomad/jobs/{}/*", key.name())));
    return rights;
  }

  // A grant gives a job only what its maker has. Without one, a plan looks whether the variables exist.
  for (const schema::TaskGroup& group : object.job().task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      for (const endpoint::Right& read : rights::reads_of(object.job(), group, task)) {
        if (read.kind == endpoint::Right::Kind::kCapability || read.name.starts_with("nomad/jobs/")) continue;

        const std::string path = read.name + (read.kind == endpoint::Right::Kind::kPrefix ? "*" : "");
        rights.push_back(
            endpoint::lack_of_variable(is_granted ? read.access : VariableAccess::kList, read.space, path));
      }
    }
  }
  return rights;
}

}  // namespace

bool may_see(const endpoint::Identity& who, const schema::FolderKey& key) {
  if (key.kind() == "namespace") return who.sees_namespace(key.name());
  return holds(who, rights_of(key).read, key);
}

std::vector<Lack> lacks_to_write(const endpoint::Identity& who, const schema::FolderKey& key) {
  const endpoint::Capability write = rights_of(key).write;
  return holds(who, write, key) ? std::vector<Lack>() : std::vector{lack_for(write, key)};
}

std::vector<Lack> lacks_to_apply(const endpoint::Identity& who, const schema::FolderObject& object) {
  std::vector<Lack> lacks = lacks_to_write(who, object.key());
  std::ranges::move(server::volume_lacks(who, object.key().namespace_(), object.job()), std::back_inserter(lacks));

  for (const schema::FolderSecret& secret : object.secrets()) {
    for (const VariableAccess access : {VariableAccess::kRead, VariableAccess::kWrite}) {
      const bool is_needed = access == VariableAccess::kRead || secret.is_written();
      if (is_needed && !who.allows_variable(access, secret.namespace_(), secret.path()))
        lacks.push_back(endpoint::lack_of_variable(access, secret.namespace_(), secret.path()));
    }
  }
  return lacks;
}

std::vector<std::string> policy_for(const schema::FolderRequest& request,
                                    const std::vector<schema::FolderEntry>& record) {
  std::set<std::pair<std::string, std::string>> granted;
  for (const schema::FolderObject& object : request.objects()) {
    if (object.key().kind() == "grant") granted.emplace(object.key().namespace_(), object.key().name());
  }

  // A rule that holds everywhere names the kinds that need it, so that the owner can leave it out.
  std::map<std::string, std::set<std::string>> kinds_by_rule;
  const auto add = [&](const schema::FolderKey& key, const std::vector<Lack>& lacks) {
    for (const Lack& lack : lacks) {
      std::set<std::string>& kinds = kinds_by_rule[lack.rule];
      if (!lack.rule.contains("\" {")) kinds.insert(key.kind());
    }
  };

  const auto nobody = endpoint::granted_identity("nobody", {});
  for (const schema::FolderObject& object : request.objects()) {
    const schema::FolderKey& key = object.key();
    const bool needs_management = rights_of(key).write == kManagement;
    add(key, needs_management ? lacks_to_write(*nobody, key) : lacks_to_apply(*nobody, object));
    add(key, further_rights(object, granted.contains({key.namespace_(), key.name()})));
  }
  for (const schema::FolderEntry& entry : record) {
    if (entry.key().kind() == "job" && entry.made() && entry.pruned_at() == 0)
      add(entry.key(), {lack_for(kReadJob, entry.key()), lack_for(kSubmitJob, entry.key())});
  }

  std::vector<std::string> lines;
  for (const auto& [rule, kinds] : kinds_by_rule) {
    const std::string list = join({kinds.begin(), kinds.end()}, ", ");
    if (rule.empty()) lines.push_back("# Only a management token can change: " + list);
    else lines.push_back(kinds.empty() ? rule : std::format("{} # for: {}", rule, list));
  }
  return lines;
}

}  // namespace steppe::folders
