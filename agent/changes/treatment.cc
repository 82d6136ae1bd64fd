#include "agent/changes/treatment.h"

#include <algorithm>
#include <vector>

#include "agent/changes/fields.h"
#include "agent/endpoint/route.h"
#include "agent/schema/sessions.pb.h"
#include "agent/schema/tenancy.pb.h"

namespace steppe::changes {
namespace {

using endpoint::Method;

// Writes by their verb, which change nothing.
constexpr Method kPlans[] = {
    Method::kJobPlan,      Method::kJobValidate,        Method::kJobParse,       Method::kJobRights,
    Method::kFolderPlan,   Method::kFolderWait,         Method::kComposeConvert, Method::kIngressRender,
    Method::kRolloutPlan,  Method::kRebalancePlan,      Method::kProfilePlan,    Method::kACLOIDCAuthURL,
    Method::kContentWrite,  // Content.Commit makes the change.
    Method::kComposeOpen,  Method::kClusterRenewServer,
};

constexpr Method kSecretReads[] = {
    Method::kVariablesRead,    Method::kVariablesWatch,     Method::kKvRead,           Method::kACLGetToken,
    Method::kACLGetAuthMethod, Method::kServerReplicateACL, Method::kAgentKeyringList, Method::kOperatorSnapshotSave,
    Method::kMachineConfigGet, Method::kProfileText,        Method::kHostVolumeExport, Method::kFileSystemReadAt,
    Method::kFileSystemStream,
};

Treatment treatment_of_row(const endpoint::Row& row) {
  const bool has_route = std::ranges::contains(endpoint::http_routes(), row.method, &endpoint::HttpRoute::method);
  const bool is_for_agents =
      row.certificate > endpoint::CertificateRole::kClient || row.any_of.has(endpoint::Capability::kNodeSelf);
  if (is_for_agents && !has_route) return Treatment::kNone;

  if (std::ranges::contains(kSecretReads, row.method)) return Treatment::kSecret;
  if (std::ranges::contains(kPlans, row.method)) return Treatment::kRefusalOnly;
  if (row.any_of.has(endpoint::Capability::kAllocExec) || row.method == Method::kMachineDebug) return Treatment::kShell;

  const bool writes = row.kind == endpoint::Kind::kWrite || row.method == Method::kOperatorSnapshotRestore;
  return writes ? Treatment::kChange : Treatment::kRefusalOnly;
}

uint64_t number_in(const endpoint::Message& request, const std::string& name) {
  const auto* field = given_field(request, name);
  if (field == nullptr) return 0;

  const auto* reflection = request.GetReflection();
  if (field->cpp_type() == google::protobuf::FieldDescriptor::CPPTYPE_UINT64)
    return reflection->GetUInt64(request, field);
  return static_cast<uint64_t>(reflection->GetInt64(request, field));
}

// Of an upload, the first and the last piece are recorded.
bool is_middle_piece(const endpoint::Message& request) {
  const uint64_t offset = number_in(request, "offset");
  const auto* data = given_field(request, "data");
  if (data == nullptr) return !is_given(request, "url");

  std::string unused;
  const size_t length = request.GetReflection()->GetStringReference(request, data, &unused).size();
  return offset > 0 && offset + length < number_in(request, "size");
}

Treatment treatment_of_transaction(const schema::KvTransactRequest& request) {
  const auto only_reads = [](const schema::KvOperation& one) {
    return one.verb().starts_with("get") || one.verb().starts_with("check");
  };
  return std::ranges::all_of(request.operations(), only_reads) ? Treatment::kSecret : Treatment::kChange;
}

bool is_routine(Method method, const endpoint::Message& request, const endpoint::Peer& peer) {
  switch (method) {
    case Method::kVariablesApply:
      return std::ranges::contains(static_cast<const schema::VariableWriteRequest&>(request).lock_operations(),
                                   "lock-renew");
    case Method::kSessionApply:
      return static_cast<const schema::SessionApplyRequest&>(request).verb() == schema::SessionApplyRequest::RENEW;
    case Method::kKvRead: return is_given(request, "keys_only");
    case Method::kACLGetToken: return !is_given(request, "id");  // its own
    case Method::kServerReplicateACL: return peer.role == endpoint::CertificateRole::kOtherRegion;
    case Method::kConnectSign: return is_given(request, "secret_id");  // a node's
    case Method::kClusterEnroll: return !is_given(request, "join_token") || is_given(request, "dry_run");
    case Method::kImageUpload:
    case Method::kMachineUpload:
    case Method::kHostVolumeImport: return is_middle_piece(request);
    case Method::kAllocationsPortForward: return is_given(request, "check");
    case Method::kClusterSetSettings: return is_given(request, "plan") && !is_given(request, "values");
    case Method::kBackupSetup: return is_given(request, "plan") && !is_given(request, "settings");
    case Method::kBackupRestore: return is_given(request, "plan_job") && !is_given(request, "target_job");
    case Method::kSnapshotScheduleSet: return is_given(request, "plan") && !is_given(request, "schedule");
    case Method::kClusterLeave:
    case Method::kNodeMetaApplyMany:
    case Method::kStandbyFailOver: return is_given(request, "dry_run");
    default: return false;
  }
}

}  // namespace

Treatment treatment_of(Method method) {
  static const std::vector<Treatment> kByMethod = [] {
    std::vector<Treatment> all;
    for (const endpoint::Row& row : endpoint::rows()) all.push_back(treatment_of_row(row));
    return all;
  }();
  return kByMethod[static_cast<size_t>(method)];
}

Treatment treatment_of(Method method, const endpoint::Message& request, const endpoint::Peer& peer) {
  if (method == Method::kKvTransact)
    return treatment_of_transaction(static_cast<const schema::KvTransactRequest&>(request));
  return is_routine(method, request, peer) ? Treatment::kRefusalOnly : treatment_of(method);
}

}  // namespace steppe::changes
