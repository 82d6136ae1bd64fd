#include "agent/cli/declared_kinds/kinds.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "agent/cli/declared_blocks/cluster_blocks.h"
#include "agent/schema/acl.pb.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/schema/backups.pb.h"
#include "agent/schema/channel.pb.h"
#include "agent/schema/cluster.pb.h"
#include "agent/schema/conditions.pb.h"
#include "agent/schema/netboot.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/power.pb.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"

namespace steppe::cli::declared {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::UnorderedElementsAre;
using ByTable = std::map<std::string_view, std::string_view>;

ByTable exporting_kinds() {
  ByTable kinds{
      {"acl_binding", "binding rule"},
      {"acl_method", "auth method"},
      {"acl_policy", "policy"},
      {"acl_role", "role"},
      {"backup_schedule", "snapshot schedule"},
      {"backup_settings", "backup"},
      {"channel", "channel"},
      {"cluster", "autopilot"},
      {"connect_name", "connect name"},
      {"csi_volume", "CSI volume"},
      {"floating_address", "floating address"},
      {"host_volume", "volume"},
      {"intention", "intention"},
      {"job_grants", "grant"},
      {"namespace", "namespace"},
      {"netboot", "network boot"},
      {"netboot-machine", "netboot machine"},
      {"notify_target", "notification"},
      {"power-control", "power control"},
      {"profile", "profile"},
      {"profile-text", "profile"},
      {"public_addresses", "public addresses"},
      {"quota", "quota"},
  };
  for (const cluster_settings::Setting* setting : cluster_settings::all())
    kinds.emplace(setting->field.table, "settings");
  return kinds;
}

ByTable exemptions() {
  return {
      {"acl_token", "a secret, which its holder has"},
      {"content_blob", "data that was pushed"},
      {"content_tag", "names data that was pushed"},
      {"csi_secret", "the API does not show it; a volume's file may refer to variables"},
      {"fleet_settings", "only a migration reads it"},
      {"folder_entry", "the record of what was applied"},
      {"host_volume_claim", "the scheduler makes it"},
      {"image", "a file that was published"},
      {"job_releases", "the progress of one version among devices"},
      {"join_token", "a secret of one cluster, which expires"},
      {"kv", "applications' data"},
      {"netboot-secret", "the key is shown once, and the configuration becomes a reference to a variable"},
      {"rollout", "an operation, which ends"},
      {"services", "running tasks register them"},
      {"session", "belongs to a running program"},
      {"variable", "holds the secrets"},
  };
}

std::vector<std::string_view> forgotten_tables(const ByTable& exported, const ByTable& exempt) {
  std::vector<std::string_view> names;
  for (const state::ItemKind& table : tables::all()) {
    const bool is_declared = table.holds == state::Holds::kUserData || table.name.ends_with("settings");
    if (is_declared && !exported.contains(table.name) && !exempt.contains(table.name)) names.push_back(table.name);
  }
  return names;
}

TEST(Kinds, EachTableOfDeclarationsIsExportedOrExempt) {
  EXPECT_THAT(forgotten_tables(exporting_kinds(), exemptions()), IsEmpty())
      << "give the table a kind, or a reason why `cluster export` leaves it out";

  for (const auto& [table, reason] : exemptions())
    EXPECT_TRUE(tables::find(table) != nullptr && !reason.empty()) << table;
  for (const auto& [table, kind] : exporting_kinds()) {
    EXPECT_NE(tables::find(table), nullptr) << table;
    // Grants are in the room of jobs.
    EXPECT_TRUE(kind == "grant" || std::ranges::contains(cluster_kinds(), kind, &Kind::name)) << kind;
  }
}

TEST(Kinds, ForgottenTableIsFound) {
  ByTable exported = exporting_kinds();
  exported.erase("quota");
  exported.erase("home_settings");
  EXPECT_THAT(forgotten_tables(exported, exemptions()), UnorderedElementsAre("quota", "home_settings"));
}

// Also fails for a key whose member the message lacks, which the servers would ignore.
template <class Message>
std::vector<std::string> members_without_key(std::string_view block, const std::string& prefix) {
  std::set<std::string> keyed;
  for (const BlockKey& key : cluster_block(block).keys) {
    if (key.member.starts_with(prefix)) keyed.insert(key.member.substr(0, key.member.find('.', prefix.size())));
  }

  std::vector<std::string> names;
  for (int i = 0; i < Message::descriptor()->field_count(); ++i) {
    const std::string& name = Message::descriptor()->field(i)->json_name();
    if (keyed.erase(prefix + name) == 0 && !name.ends_with("Index")) names.push_back(name);
  }
  EXPECT_THAT(keyed, IsEmpty()) << block;
  return names;
}

TEST(Kinds, NewMemberOfADeclarationNeedsAKey) {
  EXPECT_THAT(members_without_key<schema::ACLAuthConfig>("auth_method", "Config."), ElementsAre("OIDCClientAssertion"));
  EXPECT_THAT(members_without_key<schema::AutopilotConfiguration>("autopilot", ""),
              ElementsAre("EnableRedundancyZones", "DisableUpgradeMigration", "EnableCustomUpgrades"));
  EXPECT_THAT(members_without_key<schema::BackupSettings>("backup", "Settings."),
              ElementsAre("ConfiguredAt", "OwnerHasSecret", "OnServerDisk", "TakenOverAt"));
  EXPECT_THAT(members_without_key<schema::ChannelSettings>("channel", "Settings."), IsEmpty());
  EXPECT_THAT(members_without_key<schema::NetbootEnableRequest>("netboot", ""), ElementsAre("Write"));
  EXPECT_THAT(members_without_key<schema::NetbootIdentity>("netboot", "Identity."), ElementsAre("Name"));
  EXPECT_THAT(members_without_key<schema::NotificationSecrets>("notify", "Secrets."), IsEmpty());
  EXPECT_THAT(members_without_key<schema::NotificationTarget>("notify", "Target."),
              ElementsAre("Name", "Host", "LastSuccess", "LastError"));
  EXPECT_THAT(members_without_key<schema::RedfishControl>("power", "Control.Redfish."), IsEmpty());
  EXPECT_THAT(members_without_key<schema::SchedulerConfiguration>("scheduler", ""),
              ElementsAre("RejectJobRegistration", "PauseEvalBroker"));
  EXPECT_THAT(members_without_key<schema::SnapshotSchedule>("snapshot_schedule", "Schedule."), IsEmpty());
}

TEST(Kinds, DataAndSettingsAreNeverPruned) {
  std::vector<std::string_view> kept;
  for (const Kind& kind : cluster_kinds()) {
    if (kind.remove == nullptr) kept.push_back(kind.name);
  }
  EXPECT_THAT(
      kept, UnorderedElementsAre("namespace", "volume", "CSI volume", "profile", "backup", "snapshot schedule",
                                 "settings", "scheduler", "autopilot", "connect", "connect name", "public addresses"));
}

}  // namespace
}  // namespace steppe::cli::declared
