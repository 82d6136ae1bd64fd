#pragma once

#include <cstdint>
#include <string_view>

#include "init/base/clock.h"

namespace steppe::conditions {

inline constexpr std::string_view kInfo = "info", kWarning = "warning", kCritical = "critical";

// Higher is worse; 0 for a word that is no severity.
constexpr int severity_rank(std::string_view severity) {
  if (severity == kCritical) return 3;
  if (severity == kWarning) return 2;
  return severity == kInfo ? 1 : 0;
}

// Each kind has a row in docs/troubleshooting.md. Users' filters and alert rules match on the names.
struct Kind {
  std::string_view name;
  std::string_view severity;
  Duration hold{};  // how long it must last to count: a healthy cluster passes through some of these states
};

inline constexpr Kind kServiceDown{"service-down", kCritical};
inline constexpr Kind kCheckFailing{"check-failing", kWarning, std::chrono::seconds(15)};
inline constexpr Kind kServiceStarting{"service-starting", kInfo, std::chrono::seconds(5)};
inline constexpr Kind kPortUnpublished{"port-unpublished", kInfo};
inline constexpr Kind kPortSilent{"port-silent", kInfo};
inline constexpr Kind kItemMissing{"item-missing", kInfo};
inline constexpr Kind kNetworkSplit{"network-split", kWarning, std::chrono::seconds(30)};
inline constexpr Kind kNameShared{"name-shared", kWarning};
inline constexpr Kind kAskerUnknown{"asker-unknown", kInfo};
inline constexpr Kind kTaskFailing{"task-failing", kCritical};
inline constexpr Kind kTaskWaiting{"task-waiting", kWarning, std::chrono::seconds(3)};
inline constexpr Kind kAccessDenied{"access-denied", kWarning};
inline constexpr Kind kCallDenied{"call-denied", kWarning, std::chrono::seconds(3)};
inline constexpr Kind kUnplaced{"unplaced", kWarning, std::chrono::seconds(3)};
inline constexpr Kind kInstancesMissing{"instances-missing", kWarning, std::chrono::seconds(30)};
inline constexpr Kind kPortReserved{"port-reserved", kWarning};
inline constexpr Kind kVariableWithheld{"variable-withheld", kWarning};
inline constexpr Kind kUpgradeNotFinal{"upgrade-not-final", kInfo, std::chrono::seconds(5)};
inline constexpr Kind kTaskHeldBack{"task-held-back", kWarning, std::chrono::minutes(1)};
inline constexpr Kind kWaitsForHome{"waits-for-home", kCritical, std::chrono::seconds(3)};
inline constexpr Kind kDataSplit{"data-split", kWarning};
inline constexpr Kind kDataLost{"data-lost", kCritical};
inline constexpr Kind kDataMissing{"data-missing", kCritical};
inline constexpr Kind kDataNotShared{"data-not-shared", kInfo};
inline constexpr Kind kDataNotKept{"data-not-kept", kWarning};
inline constexpr Kind kHomesNotAwaited{"homes-not-awaited", kInfo};
inline constexpr Kind kImagesNotPinned{"images-not-pinned", kInfo};
inline constexpr Kind kScheduleIgnored{"schedule-ignored", kInfo};
inline constexpr Kind kStandbyStale{"standby-stale", kWarning};
inline constexpr Kind kStandbyOff{"standby-off", kInfo};
inline constexpr Kind kFailoverFailed{"failover-failed", kCritical};
inline constexpr Kind kRunsSkipped{"runs-skipped", kWarning, std::chrono::minutes(1)};
inline constexpr Kind kDownloadFailing{"download-failing", kWarning, std::chrono::seconds(20)};
inline constexpr Kind kDevicesLeftBehind{"devices-left-behind", kWarning};
inline constexpr Kind kDevicesIdle{"devices-idle", kWarning, std::chrono::seconds(30)};
inline constexpr Kind kVersionStopped{"version-stopped", kCritical, std::chrono::seconds(3)};
inline constexpr Kind kUpdateWaits{"update-waits", kWarning, std::chrono::minutes(10)};
inline constexpr Kind kUpdateLocked{"update-locked", kWarning, std::chrono::hours(24)};
inline constexpr Kind kDeploymentFailed{"deployment-failed", kCritical};
inline constexpr Kind kRunFailed{"run-failed", kCritical};
inline constexpr Kind kRestartFailed{"restart-failed", kWarning};
inline constexpr Kind kNodeDown{"node-down", kCritical};
inline constexpr Kind kNodeDisconnected{"node-disconnected", kWarning};
inline constexpr Kind kNodeFull{"node-full", kCritical};
inline constexpr Kind kVolumeFull{"volume-full", kCritical};
inline constexpr Kind kVolumeMoving{"volume-moving", kWarning, std::chrono::seconds(5)};
inline constexpr Kind kVolumeMoveFailed{"volume-move-failed", kWarning, std::chrono::seconds(10)};
inline constexpr Kind kDiskFailing{"disk-failing", kCritical};
inline constexpr Kind kDriveWorn{"drive-worn", kWarning};
inline constexpr Kind kDriveFailing{"drive-failing", kCritical};
inline constexpr Kind kArrayDegraded{"array-degraded", kCritical};
inline constexpr Kind kBondDegraded{"bond-degraded", kWarning, std::chrono::seconds(45)};  // A link takes time.
inline constexpr Kind kMemoryErrors{"memory-errors", kWarning};
inline constexpr Kind kMemoryFailing{"memory-failing", kCritical};
inline constexpr Kind kOverheating{"overheating", kWarning};
inline constexpr Kind kUndervoltage{"undervoltage", kWarning};
inline constexpr Kind kConnectionsFull{"connections-full", kWarning};
inline constexpr Kind kPartitionDamaged{"partition-damaged", kCritical};
inline constexpr Kind kDiskBypassed{"disk-bypassed", kWarning};
inline constexpr Kind kDeviceUnhealthy{"device-unhealthy", kCritical};
inline constexpr Kind kMachineCrashed{"machine-crashed", kWarning};
inline constexpr Kind kServerDown{"server-down", kWarning, std::chrono::seconds(10)};
inline constexpr Kind kQuorumAtRisk{"quorum-at-risk", kCritical, std::chrono::seconds(10)};
inline constexpr Kind kLeaderUnstable{"leader-unstable", kWarning};
inline constexpr Kind kServerDiskSlow{"server-disk-slow", kWarning, std::chrono::seconds(45)};
inline constexpr Kind kServerStarved{"server-starved", kWarning, std::chrono::seconds(45)};
inline constexpr Kind kServerLogDamaged{"server-log-damaged", kWarning};
inline constexpr Kind kTwoServers{"two-servers", kInfo, std::chrono::seconds(5)};
inline constexpr Kind kAgentRefused{"agent-refused", kWarning};
inline constexpr Kind kProfileFailed{"profile-failed", kWarning};
inline constexpr Kind kRolloutPaused{"rollout-paused", kWarning};
inline constexpr Kind kMachineBehind{"machine-behind", kWarning};
inline constexpr Kind kMachineTakenBack{"machine-taken-back", kInfo};
inline constexpr Kind kCertificateExpiring{"certificate-expiring", kWarning};
inline constexpr Kind kChannelFailing{"channel-failing", kWarning, std::chrono::minutes(10)};
inline constexpr Kind kLogsFailing{"logs-failing", kWarning, std::chrono::seconds(40)};
inline constexpr Kind kDnsFailing{"dns-failing", kCritical, std::chrono::seconds(5)};
inline constexpr Kind kLinkCostly{"link-costly", kWarning};
inline constexpr Kind kNotificationFailing{"notification-failing", kWarning, std::chrono::minutes(1)};
inline constexpr Kind kBackupStale{"backup-stale", kWarning};
inline constexpr Kind kBackupFailing{"backup-failing", kWarning, std::chrono::minutes(6)};  // after one retry
inline constexpr Kind kBackupsPaused{"backups-paused", kWarning};
inline constexpr Kind kResticTooOld{"restic-too-old", kWarning};
inline constexpr Kind kContentMissing{"content-missing", kCritical};
inline constexpr Kind kRouteRefused{"route-refused", kWarning};
inline constexpr Kind kRoutePending{"route-pending", kWarning, std::chrono::minutes(2)};
inline constexpr Kind kRouteUnreachable{"route-unreachable", kCritical, std::chrono::seconds(15)};
inline constexpr Kind kRouteDegraded{"route-degraded", kWarning, std::chrono::seconds(30)};
inline constexpr Kind kLoginBypassed{"login-bypassed", kWarning};
inline constexpr Kind kCaddyfileRefused{"caddyfile-refused", kCritical};
inline constexpr Kind kCertificateMissing{"certificate-missing", kCritical, std::chrono::seconds(15)};
inline constexpr Kind kNameMisdirected{"name-misdirected", kCritical};
inline constexpr Kind kAddressUnanswered{"address-unanswered", kCritical, std::chrono::seconds(15)};
inline constexpr Kind kAddressConflict{"address-conflict", kCritical, std::chrono::seconds(3)};
inline constexpr Kind kDataUnprotected{"data-unprotected", kWarning, std::chrono::minutes(15)};

inline constexpr Kind kKinds[] = {kServiceDown,      kCheckFailing,     kServiceStarting,     kPortUnpublished,
                                  kItemMissing,      kNameShared,       kNetworkSplit,        kAskerUnknown,
                                  kTaskFailing,      kTaskWaiting,      kAccessDenied,        kCallDenied,
                                  kUnplaced,         kTaskHeldBack,     kWaitsForHome,        kDataSplit,
                                  kDataLost,         kDataMissing,      kDataNotShared,       kDataNotKept,
                                  kHomesNotAwaited,  kImagesNotPinned,  kStandbyStale,        kStandbyOff,
                                  kFailoverFailed,   kRunsSkipped,      kDownloadFailing,     kDevicesLeftBehind,
                                  kDevicesIdle,      kVersionStopped,   kUpdateWaits,         kUpdateLocked,
                                  kDeploymentFailed, kRunFailed,        kRestartFailed,       kNodeDown,
                                  kNodeDisconnected, kNodeFull,         kVolumeFull,          kVolumeMoving,
                                  kVolumeMoveFailed, kDiskFailing,      kDriveWorn,           kDriveFailing,
                                  kArrayDegraded,    kBondDegraded,     kMemoryErrors,        kMemoryFailing,
                                  kOverheating,      kUndervoltage,     kConnectionsFull,     kPartitionDamaged,
                                  kDiskBypassed,     kDeviceUnhealthy,  kMachineCrashed,      kServerDown,
                                  kQuorumAtRisk,     kServerLogDamaged, kTwoServers,          kAgentRefused,
                                  kProfileFailed,    kRolloutPaused,    kCertificateExpiring, kChannelFailing,
                                  kLogsFailing,      kLinkCostly,       kNotificationFailing, kBackupStale,
                                  kBackupFailing,    kBackupsPaused,    kResticTooOld,        kContentMissing,
                                  kRouteRefused,     kRoutePending,     kCaddyfileRefused,    kCertificateMissing,
                                  kNameMisdirected,  kDataUnprotected,  kPortSilent,          kDnsFailing,
                                  kLeaderUnstable,   kInstancesMissing, kPortReserved,        kVariableWithheld,
                                  kUpgradeNotFinal,  kServerDiskSlow,   kServerStarved,       kAddressUnanswered,
                                  kAddressConflict,  kRouteUnreachable, kRouteDegraded,       kLoginBypassed,
                                  kMachineBehind,    kScheduleIgnored,  kMachineTakenBack};

}  // namespace steppe::conditions
