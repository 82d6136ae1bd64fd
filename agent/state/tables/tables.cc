#include "agent/state/tables/tables.h"

#include <algorithm>
#include <array>

#include "agent/schema/acl.pb.h"
#include "agent/schema/addresses.pb.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/schema/backups.pb.h"
#include "agent/schema/channel.pb.h"
#include "agent/schema/cluster.pb.h"
#include "agent/schema/conditions.pb.h"
#include "agent/schema/connect.pb.h"
#include "agent/schema/content.pb.h"
#include "agent/schema/enrollment.pb.h"
#include "agent/schema/fleets.pb.h"
#include "agent/schema/folders.pb.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/ingress.pb.h"
#include "agent/schema/keyring.pb.h"
#include "agent/schema/logs.pb.h"
#include "agent/schema/netboot.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/schema/overview.pb.h"
#include "agent/schema/power.pb.h"
#include "agent/schema/profile.pb.h"
#include "agent/schema/rebalance.pb.h"
#include "agent/schema/rights.pb.h"
#include "agent/schema/rollout.pb.h"
#include "agent/schema/services.pb.h"
#include "agent/schema/sessions.pb.h"
#include "agent/schema/standby.pb.h"
#include "agent/schema/tenancy.pb.h"
#include "agent/schema/volumes.pb.h"

namespace steppe::tables {
namespace {

template <class Table>
constexpr state::ItemKind listed(const Table& table) {
  state::ItemKind kind = table.kind();
  kind.is_intact = [](const state::ItemView& item) { return Table::decode(item).has_value(); };
  return kind;
}

constexpr auto list_of(const auto&... table) { return std::array{listed(table)...}; }

constexpr auto kAll = list_of(
    kServers, kClusterFacts, kRestoreSlices, kRootKeys, kClusterAuthority, kMembers, kMemberNotices, kMemberHorizon,
    kAgentRefusals, kJoinTokens, kCertificateExpiries, kIntroducedNodes, kNodeHolders, kNodeReplacements, kAbsentNodes,
    kNodeHolds, kNodeStays, kShutdownDrains, kQueuedMeta, kNamespaces, kNamespaceStarts, kQuotas, kVariables,
    kJobScalingEvents, kJobTags, kJobRestarts, kJobDenials, kTaskFailures, kConditions, kNotificationTargets,
    kAnnouncedConditions, kFailingTargets, kBackupSchedule, kBackupStatus, kBackupSettings, kBackupWriter,
    kBackupRepositories, kAclTokens, kAuthMethods, kAclPolicies, kAclRoles, kBindingRules, kTokenDigests, kAclBootstrap,
    kOneTimeTokens, kOneTimeOwners, kServices, kWithdrawnServices, kIntentions, kKeys, kKeyFence, kSessions,
    kSessionLocks, kLockDelays, kConnectAuthority, kConnectNames, kHostVolumes, kStickyClaims, kClaimMark, kVolumeMoves,
    kHomes, kHomeIndex, kHomeSettings, kStandbys, kCsiVolumes, kCsiSecrets, kCsiPlugins, kImages, kImageCertificates,
    kImageShares, kMachines, kChannel, kRollouts, kRolloutNodes, kLeases, kProfiles, kProfileTexts, kNetbootSettings,
    kNetbootRules, kOfferedImages, kNetbootPins, kNetbootSecrets, kContentBlobs, kContentTags, kContentSettings,
    kContentCollection, kNetbootOffers, kPowerControls, kWakeTargets, kJobReleases, kJobDevices, kDeviceVersions,
    kPublicAddresses, kCatalogSettings, kIngressRoutes, kJobGrants, kFloatingAddresses, kAddressReports, kRebalance,
    kMoveOrders, kRolloutSettings, kFleetSettings, kJobSubmitters, kFolderEntries);

// Returns whether each name is used once, and each parent is listed before its children.
constexpr bool is_well_ordered() {
  for (auto kind = kAll.begin(); kind != kAll.end(); ++kind) {
    const auto is_earlier = [&](std::string_view name) {
      return std::ranges::contains(kAll.begin(), kind, name, &state::ItemKind::name);
    };
    if (is_earlier(kind->name)) return false;
    if (kind->end.cause == state::RowEnd::Cause::kParentRow && !is_earlier(kind->end.name)) return false;
  }
  return true;
}
static_assert(is_well_ordered());

constexpr bool names_its_owner(const state::ItemKind& kind) {
  using enum state::RowEnd::Cause;
  return (kind.end.cause != kJob && kind.end.cause != kNode && kind.end.cause != kAgent) || kind.owners != nullptr;
}
static_assert(std::ranges::all_of(kAll, names_its_owner), "rows that end with a job or node need a KeyedTable");

// The sweeper cannot know whether data exists, or whether a person still wants what they wrote.
static_assert(!kHomes.kind().end.is_swept() && !kHostVolumes.kind().end.is_swept());
static_assert(!kAclPolicies.kind().end.is_swept() && !kVariables.kind().end.is_swept());

}  // namespace

std::span<const state::ItemKind> all() { return kAll; }

const state::ItemKind* find(std::string_view name) {
  const auto found = std::ranges::find(kAll, name, &state::ItemKind::name);
  return found == kAll.end() ? nullptr : &*found;
}

}  // namespace steppe::tables
