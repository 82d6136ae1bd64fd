#pragma once

#include <cstdint>
#include <string_view>

// Every kind of row in the item table (items.h). A new kind is one line here: `snapshot inspect`, key rotation and the
// question whether a server holds data all read this table. Snapshots save and restore every kind.
namespace steppe::state {

struct ItemKind {
  // kBookkeeping: the cluster writes such rows by itself, and nothing is lost with them.
  enum class Holds : uint8_t { kUserData, kBookkeeping };
  // kSealed: each row is a SealedItem. A full rotation encrypts it anew, and its root key is not removed.
  enum class Storage : uint8_t { kPlain, kSealed };

  std::string_view name;   // on disk: never used for something else
  std::string_view title;  // in `snapshot inspect`; several kinds may share one
  Holds holds = Holds::kUserData;
  Storage storage = Storage::kPlain;
};

namespace item_kinds {

inline constexpr auto kUserData = ItemKind::Holds::kUserData;
inline constexpr auto kBookkeeping = ItemKind::Holds::kBookkeeping;
inline constexpr auto kSealed = ItemKind::Storage::kSealed;

inline constexpr ItemKind kAll[] = {
    {"server", "ClusterMetadata", kBookkeeping},
    {"cluster", "ClusterMetadata", kBookkeeping},
    {"restore", "ClusterMetadata", kBookkeeping},
    {"root_key", "RootKey", kBookkeeping},
    {"cluster_ca", "ClusterAuthority", kBookkeeping, kSealed},
    {"member", "ClusterMember", kBookkeeping},
    {"member_notice", "MemberMetadata", kBookkeeping},
    {"member_horizon", "MemberMetadata", kBookkeeping},
    {"agent_refusal", "MemberMetadata", kBookkeeping},
    {"join_token", "JoinToken"},
    {"certificate", "NodeMetadata", kBookkeeping},

    {"introduced_node", "NodeMetadata", kBookkeeping},
    {"node_holder", "NodeMetadata", kBookkeeping},
    {"node_replacement", "NodeMetadata", kBookkeeping},
    {"absent_node", "NodeMetadata", kBookkeeping},
    {"node-hold", "NodeMetadata", kBookkeeping},
    {"node-stay", "NodeMetadata", kBookkeeping},
    {"shutdown_drain", "NodeMetadata", kBookkeeping},

    {"namespace", "Namespace"},
    {"quota", "QuotaSpec"},
    {"variable", "Variable", kUserData, kSealed},
    {"job_scaling", "JobMetadata", kBookkeeping},
    {"job_tags", "JobMetadata", kBookkeeping},
    {"job_restart", "JobMetadata", kBookkeeping},
    {"job_denials", "JobMetadata", kBookkeeping},

    {"condition", "Condition", kBookkeeping},
    {"notify_state", "Condition", kBookkeeping},
    {"notify_failure", "Condition", kBookkeeping},
    {"notify_target", "NotificationTarget", kUserData, kSealed},

    {"acl_token", "ACLToken", kUserData, kSealed},
    {"acl_method", "ACLAuthMethod", kUserData, kSealed},
    {"acl_policy", "ACLPolicy"},
    {"acl_role", "ACLRole"},
    {"acl_binding", "ACLBindingRule"},
    {"acl_hash", "ACLMetadata", kBookkeeping},
    {"acl_bootstrap", "ACLMetadata", kBookkeeping},
    {"acl_once", "ACLMetadata", kBookkeeping},
    {"acl_once_of", "ACLMetadata", kBookkeeping},

    {"services", "ServiceRegistration"},
    {"withdrawn_services", "ServiceRegistration", kBookkeeping},
    {"intention", "Intention"},
    {"kv", "Key", kUserData, kSealed},
    {"kv_fence", "KeyMetadata", kBookkeeping},
    {"session", "Session"},
    {"session_lock", "KeyMetadata", kBookkeeping},
    {"lock_delay", "KeyMetadata", kBookkeeping},
    {"connect_ca", "ConnectAuthority", kBookkeeping, kSealed},
    {"connect_name", "ConnectName"},

    {"host_volume", "HostVolume"},
    {"host_volume_claim", "HostVolumeClaim"},
    {"host_volume_claim_mark", "HostVolumeClaim", kBookkeeping},
    {"home", "Home", kBookkeeping},
    {"home_index", "HomeMetadata", kBookkeeping},
    {"home_settings", "HomeMetadata", kBookkeeping},
    {"csi_volume", "CSIVolume"},
    {"csi_secret", "CSISecret", kUserData, kSealed},
    {"csi_plugin", "CSIPlugin", kBookkeeping},
    {"volume_move", "HostVolumeMove", kBookkeeping},

    {"task_failure", "TaskFailure", kBookkeeping, kSealed},
    {"backup_schedule", "SnapshotSchedule", kUserData, kSealed},
    {"backup_status", "SnapshotScheduleStatus", kBookkeeping},

    {"image", "Image"},
    {"image-key", "ImageMetadata", kBookkeeping},
    {"image-share", "ImageMetadata", kBookkeeping},
    {"machine", "Machine", kBookkeeping},
    {"channel", "Channel"},
    {"queued_meta", "NodeMetadata", kBookkeeping},
    {"rollout", "Rollout"},
    {"rollout-node", "RolloutNode", kBookkeeping},
    {"lease", "RolloutNode", kBookkeeping},
    {"profile", "MachineProfile"},
    {"profile-text", "MachineProfileText", kUserData, kSealed},

    {"netboot", "Netboot"},
    {"netboot-machine", "NetbootMachine"},
    {"netboot-image", "NetbootImage", kBookkeeping},
    {"netboot-pin", "NetbootImage", kBookkeeping},
    {"netboot-secret", "NetbootSecret", kUserData, kSealed},
};

}  // namespace item_kinds

// A kind that a later version has added counts as the users' data.
constexpr ItemKind find_item_kind(std::string_view name) {
  for (const ItemKind& kind : item_kinds::kAll) {
    if (kind.name == name) return kind;
  }
  return {"", "Unknown"};
}

void item_kind_is_not_declared();  // never defined: naming it makes the compiler's message

// For the constant by which code names a kind. Does not compile for a name that the table lacks.
consteval std::string_view declared_kind(std::string_view name) {
  if (find_item_kind(name).name.empty()) item_kind_is_not_declared();
  return name;
}

}  // namespace steppe::state
