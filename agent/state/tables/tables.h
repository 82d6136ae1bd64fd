#pragma once

#include <span>

#include "agent/state/tables/item_table.h"
#include "agent/state/tables/row_ends.h"
#include "agent/state/tables/row_types.h"

// Every table of items: its type, its name on disk, its title, how its rows end, and what a restore does to them. A new
// table is declared here and listed in tables.cc. It needs no log command or snapshot format of its own. A table whose
// rows belong to jobs or nodes also declares the type of its key.
namespace steppe::tables {

namespace ends = state::ends;
namespace keyed_by = state::keyed_by;
using state::ItemTable;
using state::KeyedTable;
using state::SealedTable;
using enum state::Holds;
using enum state::OnRestore;

// A parent comes before the tables whose rows end with its rows.
std::span<const state::ItemKind> all();
// Returns null for a table that a later version has added.
const state::ItemKind* find(std::string_view name);

// clang-format off

// ---- Servers and members ----

// By server id.
inline constexpr ItemTable<schema::ServerRecord> kServers{
    "server", "ClusterMetadata", kBookkeeping, ends::by_duty("servers"), kKept};
// The id decides a row's type. A restore keeps the row "cluster" and rewrites "log".
inline constexpr ItemTable<std::string> kClusterFacts{
    "cluster", "ClusterMetadata", kBookkeeping, ends::kWithCluster, kRestored};
inline constexpr auto kClusterRecord = kClusterFacts.as<schema::ClusterRecord>();  // "cluster"
inline constexpr auto kLogOrigin = kClusterFacts.as<schema::LogOriginRecord>();  // "log"
inline constexpr auto kAutopilot = kClusterFacts.as<schema::AutopilotConfiguration>();  // "autopilot"
// By restore_slice_id().
inline constexpr ItemTable<std::string> kRestoreSlices{
    "restore", "ClusterMetadata", kBookkeeping, ends::by_duty("servers"), kDropped};
// By key id.
inline constexpr ItemTable<schema::RootKeyRecord> kRootKeys{
    "root_key", "RootKey", kBookkeeping, ends::kByOwner, kRestored};
inline constexpr SealedTable<schema::ClusterAuthority> kClusterAuthority{
    "cluster_ca", "ClusterAuthority", kBookkeeping, ends::kWithCluster, kNotInDrill};
// One row, with only public_http. Devices would lose their way to the servers if a restore took an address back.
inline constexpr ItemTable<schema::ClusterServers> kPublicAddresses{
    "public_addresses", "ClusterMetadata", kUserData, ends::kByOwner, kKeptInOwnCluster};
// A removed member keeps its row until its certificate has expired.
inline constexpr KeyedTable<keyed_by::Member, schema::ClusterMember> kMembers{
    "member", "ClusterMember", kBookkeeping, ends::by_duty("members"), kKeptInOwnCluster};
// An empty row for each member whose agent is to fetch its grant again.
inline constexpr ItemTable<std::string> kMemberNotices{
    "member_notice", "MemberMetadata", kBookkeeping, ends::kWithMember, kKeptInOwnCluster};
inline constexpr ItemTable<std::string> kMemberHorizon{
    "member_horizon", "MemberMetadata", kBookkeeping, ends::kWithCluster, kKeptInOwnCluster};
// By the agent's name.
inline constexpr ItemTable<schema::AgentRefusal> kAgentRefusals{
    "agent_refusal", "MemberMetadata", kBookkeeping, ends::at(refusal_expiry), kRestored};
inline constexpr ItemTable<schema::JoinTokenRecord> kJoinTokens{
    "join_token", "JoinToken", kUserData, ends::at(join_token_expiry), kKeptInOwnCluster};
// By node id, or by server id for an agent without a client.
inline constexpr KeyedTable<keyed_by::Node, schema::CertificateExpiry> kCertificateExpiries{
    "certificate", "NodeMetadata", kBookkeeping, ends::kWithAgent, kRestored};

// ---- Nodes, by node id ----

// A collected node may come back, so the row stays until the node is purged or its member removed.
inline constexpr KeyedTable<keyed_by::Node, schema::IntroducedNodeRecord> kIntroducedNodes{
    "introduced_node", "NodeMetadata", kBookkeeping, ends::kByOwner, kRestored};
inline constexpr KeyedTable<keyed_by::Node, schema::NodeHolderRecord> kNodeHolders{
    "node_holder", "NodeMetadata", kBookkeeping, ends::kWithNode, kRestored};
// By the node's name instead.
inline constexpr ItemTable<schema::NodeReplacementRecord> kNodeReplacements{
    "node_replacement", "NodeMetadata", kBookkeeping, ends::at(replacement_expiry), kRestored};
// The name of a node that was collected while it was down. Its return also ends the row.
inline constexpr KeyedTable<keyed_by::Node, std::string> kAbsentNodes{
    "absent_node", "NodeMetadata", kBookkeeping, ends::kByOwner, kRestored};
inline constexpr KeyedTable<keyed_by::Node, schema::NodeHold> kNodeHolds{
    "node-hold", "NodeMetadata", kBookkeeping, ends::kWithNode, kRestored};
inline constexpr KeyedTable<keyed_by::Node, schema::NodeStay> kNodeStays{
    "node-stay", "NodeMetadata", kBookkeeping, ends::kWithNode, kRestored};
// An empty row says that the node was eligible when it drained itself, and is so again when its agent is back.
inline constexpr KeyedTable<keyed_by::Node, std::string> kShutdownDrains{
    "shutdown_drain", "NodeMetadata", kBookkeeping, ends::kWithNode, kRestored};
inline constexpr KeyedTable<keyed_by::Node, schema::QueuedMeta> kQueuedMeta{
    "queued_meta", "NodeMetadata", kBookkeeping, ends::kWithNode, kRestored};

// ---- Namespaces and jobs ----

inline constexpr ItemTable<schema::NamespaceView> kNamespaces{
    "namespace", "Namespace", kUserData, ends::kByOwner, kRestored};
// When a namespace was created, in decimal Unix nanoseconds. Older logs on the nodes are an earlier namesake's.
inline constexpr ItemTable<std::string> kNamespaceStarts{
    "namespace_start", "NamespaceMetadata", kBookkeeping, ends::with_namespace(whole_id), kRestored};
inline constexpr ItemTable<schema::QuotaSpec> kQuotas{
    "quota", "QuotaSpec", kUserData, ends::kByOwner, kRestored};
// By variable_id().
inline constexpr SealedTable<schema::VariableRecord> kVariables{
    "variable", "Variable", kUserData, ends::kByOwner, kRestored};
inline constexpr KeyedTable<keyed_by::Job, schema::JobScalingEvents> kJobScalingEvents{
    "job_scaling", "JobMetadata", kBookkeeping, ends::kWithJob, kRestored};
inline constexpr KeyedTable<keyed_by::Job, schema::JobTags> kJobTags{
    "job_tags", "JobMetadata", kBookkeeping, ends::kWithJob, kRestored};
inline constexpr KeyedTable<keyed_by::Job, schema::JobSubmitters> kJobSubmitters{
    "job_submitters", "JobMetadata", kBookkeeping, ends::kWithJob, kRestored};
inline constexpr KeyedTable<keyed_by::JobPath, schema::RollingRestart> kJobRestarts{
    "job_restart", "JobMetadata", kBookkeeping, ends::kWithJob, kRestored};
inline constexpr KeyedTable<keyed_by::JobPath, schema::JobDenials> kJobDenials{
    "job_denials", "JobMetadata", kBookkeeping, ends::kWithJob, kRestored};
// `job run -grant` writes a row just before its job.
inline constexpr KeyedTable<keyed_by::JobPath, schema::JobGrants> kJobGrants{
    "job_grants", "JobGrant", kUserData, ends::kWithJob, kRestored};
inline constexpr KeyedTable<keyed_by::Job, schema::JobReleases> kJobReleases{
    "job_releases", "JobRelease", kUserData, ends::kWithJob, kRestored};
inline constexpr ItemTable<schema::FleetSettings> kFleetSettings{
    "fleet_settings", "ClusterMetadata", kBookkeeping, ends::kWithCluster, kRestored};
// By fleets::device_key().
inline constexpr KeyedTable<keyed_by::Job, schema::DeviceRecord> kJobDevices{
    "job_device", "JobMetadata", kBookkeeping, ends::by_duty("fleets"), kRestored};
// By fleets::version_key(): a version that a device runs, may go back to, or waits for.
inline constexpr KeyedTable<keyed_by::Job, schema::Job> kDeviceVersions{
    "job_device_version", "JobMetadata", kBookkeeping, ends::by_duty("fleets"), kRestored};
// By folder, kind, namespace and name. `cluster apply` erases an entry whose object has left the folder and the cluster.
inline constexpr ItemTable<schema::FolderEntry> kFolderEntries{
    "folder_entry", "FolderRecord", kUserData, ends::kByOwner, kRestored};
// One row, the latest rebalance.
inline constexpr ItemTable<schema::Rebalance> kRebalance{
    "rebalance", "Rebalance", kBookkeeping, ends::kWithCluster, kRestored};
// They are written with that row.
inline constexpr KeyedTable<keyed_by::Job, schema::MoveOrders> kMoveOrders{
    "move_orders", "JobMetadata", kBookkeeping, ends::by_duty("rebalance"), kRestored};
// By "ALLOC/TASK". The rows outlast their jobs, and the duty "task-failures" limits their age and number.
inline constexpr SealedTable<schema::TaskFailure> kTaskFailures{
    "task_failure", "TaskFailure", kBookkeeping, ends::with_namespace(namespace_of_failure), kRestored};

// ---- Health and backups ----

inline constexpr ItemTable<schema::Condition> kConditions{
    "condition", "Condition", kBookkeeping, ends::by_duty("stored-conditions"), kRestored};
inline constexpr SealedTable<schema::NotificationTarget> kNotificationTargets{
    "notify_target", "NotificationTarget", kUserData, ends::kByOwner, kNotInDrill};
// By "TARGET/CONDITION".
inline constexpr ItemTable<schema::Condition> kAnnouncedConditions{
    "notify_state", "Condition", kBookkeeping, ends::with_row(kNotificationTargets, id_before_slash), kRestored};
// A target's first error since its last success.
inline constexpr ItemTable<std::string> kFailingTargets{
    "notify_failure", "Condition", kBookkeeping, ends::with_row(kNotificationTargets, whole_id), kRestored};
// One row, whose secret is a SnapshotSchedule.
inline constexpr SealedTable<std::string> kBackupSchedule{
    "backup_schedule", "SnapshotSchedule", kUserData, ends::kByOwner, kNotInDrill};
inline constexpr ItemTable<schema::SnapshotScheduleStatus> kBackupStatus{
    "backup_status", "SnapshotScheduleStatus", kBookkeeping, ends::with_row(kBackupSchedule, whole_id), kRestored};
// One row, whose secret is a BackupKeys. A drill has it too, and may read the target.
inline constexpr SealedTable<schema::BackupSettings> kBackupSettings{
    "backup_settings", "BackupSettings", kUserData, ends::kByOwner, kRestored};
// One empty row. Without it the cluster neither writes to the target nor prunes it.
inline constexpr ItemTable<std::string> kBackupWriter{
    "backup_writer", "BackupSettings", kBookkeeping, ends::with_row(kBackupSettings, whole_id), kDropped};
inline constexpr KeyedTable<keyed_by::Repository, schema::BackupRepository> kBackupRepositories{
    "backup_repository", "BackupRepository", kBookkeeping, ends::by_duty("backups"), kRestored};

// ---- Access ----

// By accessor id. The duty "acl-tokens" erases expired ones, by the settings of their region.
inline constexpr SealedTable<schema::ACLToken> kAclTokens{
    "acl_token", "ACLToken", kUserData, ends::kByOwner, kRestored};
inline constexpr SealedTable<schema::ACLAuthMethod> kAuthMethods{
    "acl_method", "ACLAuthMethod", kUserData, ends::kByOwner, kRestored};
// By name. A policy may be written before its job or namespace exists, and outlasts both.
inline constexpr ItemTable<schema::ACLPolicy> kAclPolicies{
    "acl_policy", "ACLPolicy", kUserData, ends::kByOwner, kRestored};
inline constexpr ItemTable<schema::ACLRole> kAclRoles{
    "acl_role", "ACLRole", kUserData, ends::kByOwner, kRestored};
inline constexpr ItemTable<schema::ACLBindingRule> kBindingRules{
    "acl_binding", "ACLBindingRule", kUserData, ends::kByOwner, kRestored};
// A token's accessor id by the digest of its secret, where it is not derived from that.
inline constexpr ItemTable<std::string> kTokenDigests{
    "acl_hash", "ACLMetadata", kBookkeeping, ends::with_row(kAclTokens, stored_value), kRestored};
// One empty row, whose index is the reset index.
inline constexpr ItemTable<std::string> kAclBootstrap{
    "acl_bootstrap", "ACLMetadata", kBookkeeping, ends::kWithCluster, kRestored};
// By the digest of the secret.
inline constexpr ItemTable<schema::ACLOneTimeToken> kOneTimeTokens{
    "acl_once", "ACLMetadata", kBookkeeping, ends::at(one_time_token_expiry), kRestored};
// That digest by the accessor id of the token that it stands for.
inline constexpr ItemTable<std::string> kOneTimeOwners{
    "acl_once_of", "ACLMetadata", kBookkeeping, ends::with_row(kOneTimeTokens, stored_value), kRestored};

// ---- Services and keys ----

inline constexpr KeyedTable<keyed_by::ServiceSet, schema::ServiceSet> kServices{
    "services", "ServiceRegistration", kUserData, ends::by_duty("services"), kRestored};
// By the id of a set of services: the ids of the withdrawn ones, each followed by a NUL.
inline constexpr KeyedTable<keyed_by::ServiceSet, std::string> kWithdrawnServices{
    "withdrawn_services", "ServiceRegistration", kBookkeeping, ends::by_duty("dead-hosts"), kRestored};
inline constexpr ItemTable<schema::CatalogSettings> kCatalogSettings{
    "catalog_settings", "CatalogMetadata", kBookkeeping, ends::kWithCluster, kRestored};
// By "DESTINATION/SOURCE".
inline constexpr ItemTable<schema::Intention> kIntentions{
    "intention", "Intention", kUserData, ends::kByOwner, kRestored};
inline constexpr SealedTable<schema::KvRecord> kKeys{
    "kv", "Key", kUserData, ends::kByOwner, kRestored};
// One empty row, which every change of keys or sessions writes.
inline constexpr ItemTable<std::string> kKeyFence{
    "kv_fence", "KeyMetadata", kBookkeeping, ends::kWithCluster, kRestored};
inline constexpr ItemTable<schema::KvSession> kSessions{
    "session", "Session", kUserData, ends::by_duty("sessions"), kRestored};
// Empty rows by "SESSION/KEY", which find the keys that a session holds.
inline constexpr ItemTable<std::string> kSessionLocks{
    "session_lock", "KeyMetadata", kBookkeeping, ends::by_duty("sessions"), kRestored};
inline constexpr ItemTable<schema::LockDelay> kLockDelays{
    "lock_delay", "KeyMetadata", kBookkeeping, ends::by_duty("sessions"), kRestored};
inline constexpr SealedTable<schema::ConnectAuthority> kConnectAuthority{
    "connect_ca", "ConnectAuthority", kBookkeeping, ends::kWithCluster, kRestored};
// The namespace that owns a service name. The row kBindingSwitch turns that rule on.
inline constexpr ItemTable<std::string> kConnectNames{
    "connect_name", "ConnectName", kUserData, ends::with_namespace(namespace_of_connect_name), kRestored};
// The duty "ingress" also erases the row of a job that asks for no name any more.
inline constexpr KeyedTable<keyed_by::JobPath, schema::IngressRoutes> kIngressRoutes{
    "ingress_routes", "JobMetadata", kBookkeeping, ends::kWithJob, kRestored};
// By the address.
inline constexpr ItemTable<schema::FloatingAddress> kFloatingAddresses{
    "floating_address", "FloatingAddress", kUserData, ends::kByOwner, kNotInDrill};
inline constexpr KeyedTable<keyed_by::Node, schema::AddressReport> kAddressReports{
    "address_report", "NodeMetadata", kBookkeeping, ends::kWithNode, kRestored};

// ---- Volumes and homes. Ids of several parts are made by volumes::key_of() ----

inline constexpr ItemTable<schema::HostVolume> kHostVolumes{
    "host_volume", "HostVolume", kUserData, ends::kByOwner, kRestored};
// By sticky_key().
inline constexpr KeyedTable<keyed_by::Job, schema::StickyClaim> kStickyClaims{
    "host_volume_claim", "HostVolumeClaim", kUserData, ends::kWithJob, kRestored};
// The index up to which all allocations have got their claims. It is written with the claims.
inline constexpr ItemTable<std::string> kClaimMark{
    "host_volume_claim_mark", "HostVolumeClaim", kBookkeeping, ends::kWithCluster, kRestored};
// By move_key(). Only the latest finished moves are kept.
inline constexpr ItemTable<schema::VolumeMove> kVolumeMoves{
    "volume_move", "HostVolumeMove", kBookkeeping, ends::with_namespace(namespace_of_move), kRestored};
// By home_key(). Only a node can say that its data is gone, and only the owner can remove that node.
inline constexpr KeyedTable<keyed_by::Job, schema::Home> kHomes{
    "home", "Home", kBookkeeping, ends::by_duty("homes"), kRestored};
// Finds homes by node and by data. The value is a home's key.
inline constexpr ItemTable<std::string> kHomeIndex{
    "home_index", "HomeMetadata", kBookkeeping, ends::with_row(kHomes, stored_value), kRestored};
inline constexpr ItemTable<schema::HomeSettings> kHomeSettings{
    "home_settings", "HomeMetadata", kBookkeeping, ends::kWithCluster, kRestored};
inline constexpr auto kStandbySettings = kHomeSettings.as<schema::StandbySettings>();  // "standby"
// By home_key(). A row ends when the nodes that it names have deleted their copies, or are removed.
inline constexpr KeyedTable<keyed_by::Job, schema::Standby> kStandbys{
    "standby", "Standby", kBookkeeping, ends::by_duty("data"), kRestored};
// By {namespace, id}.
inline constexpr ItemTable<schema::CSIVolume> kCsiVolumes{
    "csi_volume", "CSIVolume", kUserData, ends::kByOwner, kRestored};
// The secret is a volume's CSISecrets.
inline constexpr SealedTable<std::string> kCsiSecrets{
    "csi_secret", "CSISecret", kUserData, ends::with_row(kCsiVolumes, whole_id), kRestored};
// By {plugin, role, node}.
inline constexpr ItemTable<schema::CSIPluginInstance> kCsiPlugins{
    "csi_plugin", "CSIPlugin", kBookkeeping, ends::by_duty("volumes"), kRestored};

// ---- Content (agent/server/content/rows.h has the ids) ----

// The duty "content" also erases what no tag and no job needs.
inline constexpr ItemTable<schema::ContentBlob> kContentBlobs{
    "content_blob", "ContentBlob", kUserData, ends::with_namespace(id_before_slash), kRestored};
inline constexpr ItemTable<schema::ContentTag> kContentTags{
    "content_tag", "ContentTag", kUserData, ends::with_namespace(id_before_slash), kRestored};
inline constexpr ItemTable<schema::ContentSettings> kContentSettings{
    "content_settings", "ContentMetadata", kBookkeeping, ends::kWithCluster, kRestored};
inline constexpr ItemTable<schema::ContentCollection> kContentCollection{
    "content_collection", "ContentMetadata", kBookkeeping, ends::kWithCluster, kRestored};

// ---- Machines ----

// By digest.
inline constexpr ItemTable<schema::Image> kImages{
    "image", "Image", kUserData, ends::by_duty("rollout-leftovers"), kRestored};
// A certificate in DER, by its SHA-256.
inline constexpr ItemTable<std::string> kImageCertificates{
    "image-key", "ImageMetadata", kBookkeeping, ends::by_duty("rollout-leftovers"), kRestored};
inline constexpr ItemTable<schema::ImageShare> kImageShares{
    "image-share", "ImageMetadata", kBookkeeping, ends::by_duty("rollout-leftovers"), kRestored};
inline constexpr KeyedTable<keyed_by::Node, schema::MachineReport> kMachines{
    "machine", "Machine", kBookkeeping, ends::kWithNode, kRestored};
inline constexpr ItemTable<schema::ChannelRecord> kChannel{
    "channel", "Channel", kUserData, ends::kByOwner, kNotInDrill};
inline constexpr ItemTable<schema::Rollout> kRollouts{
    "rollout", "Rollout", kUserData, ends::by_duty("rollout-leftovers"), kRestored};
inline constexpr ItemTable<schema::RolloutSettings> kRolloutSettings{
    "rollout-settings", "ClusterMetadata", kBookkeeping, ends::kWithCluster, kRestored};
// By "ROLLOUT/NODE".
inline constexpr ItemTable<schema::RolloutNode> kRolloutNodes{
    "rollout-node", "RolloutNode", kBookkeeping, ends::by_duty("rollout-leftovers"), kRestored};
inline constexpr KeyedTable<keyed_by::Node, schema::Lease> kLeases{
    "lease", "RolloutNode", kBookkeeping, ends::by_duty("rollout-leftovers"), kRestored};
inline constexpr ItemTable<schema::Profile> kProfiles{
    "profile", "MachineProfile", kUserData, ends::kByOwner, kRestored};
// By "PROFILE/VERSION". The secret is that version's document.
inline constexpr SealedTable<std::string> kProfileTexts{
    "profile-text", "MachineProfileText", kUserData, ends::with_row(kProfiles, id_before_last_slash), kRestored};
// Network boot is off without its one row.
inline constexpr ItemTable<schema::NetbootSettings> kNetbootSettings{
    "netboot", "Netboot", kUserData, ends::kByOwner, kNotInDrill};
// By machine_id().
inline constexpr ItemTable<schema::NetbootRule> kNetbootRules{
    "netboot-machine", "NetbootMachine", kUserData, ends::kByOwner, kRestored};
// By the digest of an image that network boot uses. The value is kOfferedByPin if only pins name it, and else empty.
inline constexpr ItemTable<std::string> kOfferedImages{
    "netboot-image", "NetbootImage", kBookkeeping, ends::by_duty("rollout-leftovers"), kRestored};
// By a diskless machine's boot id: the digest of the image that a rollout has given it.
inline constexpr ItemTable<std::string> kNetbootPins{
    "netboot-pin", "NetbootImage", kBookkeeping, ends::by_duty("rollout-leftovers"), kRestored};
// By the node id of an installed machine: its boot id when it was offered the network. Its next start ends the offer.
inline constexpr KeyedTable<keyed_by::Node, std::string> kNetbootOffers{
    "netboot-offer", "NetbootOffer", kBookkeeping, ends::kWithNode, kRestored};
inline constexpr SealedTable<std::string> kNetbootSecrets{
    "netboot-secret", "NetbootSecret", kUserData, ends::kByOwner, kRestored};
// By the machine's name, which outlasts its node. The secret is a controller's password.
inline constexpr SealedTable<schema::PowerControl> kPowerControls{
    "power-control", "PowerControl", kUserData, ends::kByOwner, kNotInDrill};
// By the name of a node that was collected while it was down.
inline constexpr ItemTable<schema::WakeTarget> kWakeTargets{
    "wake-target", "NodeMetadata", kBookkeeping, ends::at(wake_target_expiry), kNotInDrill};

// clang-format on

}  // namespace steppe::tables
