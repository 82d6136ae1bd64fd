#include "agent/endpoint/capability.h"

#include "init/base/assert.h"

namespace steppe::endpoint {

std::string_view capability_name(Capability capability) {
  switch (capability) {
    case Capability::kListJobs: return "list-jobs";
    case Capability::kParseJob: return "parse-job";
    case Capability::kReadJob: return "read-job";
    case Capability::kRegisterJob: return "register-job";
    case Capability::kSubmitJob: return "submit-job";
    case Capability::kPurgeJob: return "purge-job";
    case Capability::kDeregisterJob: return "deregister-job";
    case Capability::kEvaluateJob: return "evaluate-job";
    case Capability::kPlanJob: return "plan-job";
    case Capability::kRevertJob: return "revert-job";
    case Capability::kStableJob: return "stable-job";
    case Capability::kDispatchJob: return "dispatch-job";
    case Capability::kForcePeriodicJob: return "force-periodic-job";
    case Capability::kAllocLifecycle: return "alloc-lifecycle";
    case Capability::kAllocExec: return "alloc-exec";
    case Capability::kAllocNodeExec: return "alloc-node-exec";
    case Capability::kReadLogs: return "read-logs";
    case Capability::kReadFs: return "read-fs";
    case Capability::kGcAllocation: return "gc-allocation";
    case Capability::kFailDeployment: return "fail-deployment";
    case Capability::kPauseDeployment: return "pause-deployment";
    case Capability::kPromoteDeployment: return "promote-deployment";
    case Capability::kSetAllocHealthDeployment: return "set-alloc-health-deployment";
    case Capability::kScaleJob: return "scale-job";
    case Capability::kTagJobVersion: return "tag-job-version";
    case Capability::kCsiRegisterPlugin: return "csi-register-plugin";
    case Capability::kCsiWriteVolume: return "csi-write-volume";
    case Capability::kCsiReadVolume: return "csi-read-volume";
    case Capability::kCsiListVolume: return "csi-list-volume";
    case Capability::kCsiMountVolume: return "csi-mount-volume";
    case Capability::kHostVolumeCreate: return "host-volume-create";
    case Capability::kHostVolumeRegister: return "host-volume-register";
    case Capability::kHostVolumeRead: return "host-volume-read";
    case Capability::kHostVolumeDelete: return "host-volume-delete";
    case Capability::kReadJobScaling: return "read-job-scaling";
    case Capability::kListScalingPolicies: return "list-scaling-policies";
    case Capability::kReadScalingPolicy: return "read-scaling-policy";
    case Capability::kNodeRead: return "node:read";
    case Capability::kNodeWrite: return "node:write";
    case Capability::kNodePoolRead: return "node_pool:read";
    case Capability::kNodePoolWrite: return "node_pool:write";
    case Capability::kNodePoolDelete: return "node_pool:delete";
    case Capability::kAgentRead: return "agent:read";
    case Capability::kAgentWrite: return "agent:write";
    case Capability::kOperatorRead: return "operator:read";
    case Capability::kOperatorWrite: return "operator:write";
    case Capability::kSnapshotSave: return "operator:snapshot-save";
    case Capability::kKeyringRead: return "operator:keyring-read";
    case Capability::kKeyringRotate: return "operator:keyring-rotate";
    case Capability::kKeyringDelete: return "operator:keyring-delete";
    case Capability::kAnyToken: return "any-token";
    case Capability::kQuotaRead: return "quota:read";
    case Capability::kQuotaWrite: return "quota:write";
    case Capability::kPluginList: return "plugin:list";
    case Capability::kPluginRead: return "plugin:read";
    case Capability::kNodeSelf: return "node-self";
    case Capability::kManagement: return "management";
    case Capability::kCount: break;
  }
  assertion_failed("capability without a name");
}

}  // namespace steppe::endpoint
