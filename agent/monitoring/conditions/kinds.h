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

// tools/reference/conditions.py lists each kind with its comment.
// Users' filters and alert rules match on the names.
struct Kind {
  std::string_view name;
  std::string_view severity;
  Duration hold{};  // how long it must last to count: a healthy cluster passes through some of these states
};

// A check fails on every instance of a job's service.
inline constexpr Kind kServiceDown{"service-down", kCritical};
// A check fails on some instances.
inline constexpr Kind kCheckFailing{"check-failing", kWarning, std::chrono::seconds(15)};
// A new instance fails its check during its deployment, or within a minute of a restart.
inline constexpr Kind kServiceStarting{"service-starting", kInfo, std::chrono::seconds(5)};
// No container lists a group's port in `ports`.
inline constexpr Kind kPortUnpublished{"port-unpublished", kInfo};
// Nothing listens behind a mapped port. See docs/reference/networking.md#ports-without-a-listener.
inline constexpr Kind kPortSilent{"port-silent", kInfo};
// A template printed an item that its variable lacked, or `nomadService` named a service of the `consul` provider.
inline constexpr Kind kItemMissing{"item-missing", kInfo};
// Two projects that share a network are on different nodes. See docs/reference/compose-networks.md#shared-networks.
inline constexpr Kind kNetworkSplit{"network-split", kWarning, std::chrono::seconds(30)};
// Two namespaces offer one name, and one has tasks on the host's network.
inline constexpr Kind kAskerUnknown{"asker-unknown", kInfo};
// A task exits or cannot start. It ends when the task has run for a minute.
inline constexpr Kind kTaskFailing{"task-failing", kCritical};
// A task waits for a variable, key, secret, policy, volume or device, or has waited a minute for a prestart task.
inline constexpr Kind kTaskWaiting{"task-waiting", kWarning, std::chrono::seconds(3)};
// A task's request was refused, or its list filtered. See docs/reference/job-rights.md#denials-at-run-time.
inline constexpr Kind kAccessDenied{"access-denied", kWarning};
// Intentions do not allow a Connect call.
inline constexpr Kind kCallDenied{"call-denied", kWarning, std::chrono::seconds(3)};
// A group finds no node.
inline constexpr Kind kUnplaced{"unplaced", kWarning, std::chrono::seconds(3)};
// A group lacks instances, and no other condition says why.
inline constexpr Kind kInstancesMissing{"instances-missing", kWarning, std::chrono::seconds(30)};
// An allocation has a port that its node's agent now reserves.
inline constexpr Kind kPortReserved{"port-reserved", kWarning};
// A task uses a variable of the agent's environment that it does not get. See
// docs/reference/job-rights.md#the-agents-environment.
inline constexpr Kind kVariableWithheld{"variable-withheld", kWarning};
// A task runs with a value that its variable no longer has. See docs/secrets.md#change-a-secret.
inline constexpr Kind kSecretOutdated{"secret-outdated", kWarning};
// All servers are upgraded, and features wait until you finalize. See docs/upgrading.md#finalize.
inline constexpr Kind kUpgradeNotFinal{"upgrade-not-final", kInfo, std::chrono::seconds(5)};
// A task waits for another allocation to stop. See docs/reference/homes.md#one-writer-at-a-time.
inline constexpr Kind kTaskHeldBack{"task-held-back", kWarning, std::chrono::minutes(1)};
// An instance waits for the node that has its data, or a backup waits for lost data. See docs/reference/homes.md.
inline constexpr Kind kWaitsForHome{"waits-for-home", kCritical, std::chrono::seconds(3)};
// An instance has started on another node than the one that has its earlier data.
inline constexpr Kind kDataSplit{"data-split", kWarning};
// An instance has lost its data. See docs/reference/homes.md#lost-data.
inline constexpr Kind kDataLost{"data-lost", kCritical};
// A task waits, because a path that held its data is empty or on another file system. See
// docs/reference/homes.md#missing-data.
inline constexpr Kind kDataMissing{"data-missing", kCritical};
// A node has held back changed files of a project's bind, as in a conflict. See docs/reference/compose-storage.md.
inline constexpr Kind kBindConflict{"bind-conflict", kWarning};
// Two instances write to a named volume or host path of one name, on different nodes.
inline constexpr Kind kDataNotShared{"data-not-shared", kInfo};
// An earlier release has stored a job whose `schedule` it ignored. See docs/reference/jobs.md#schedules.
inline constexpr Kind kScheduleIgnored{"schedule-ignored", kInfo};
// The standby copy of an instance cannot be made, or has been older than two intervals for a minute. See
// docs/standby.md.
inline constexpr Kind kStandbyStale{"standby-stale", kWarning};
// An instance could not be started on its standby copy.
inline constexpr Kind kFailoverFailed{"failover-failed", kCritical};
// A run of a job with `prohibit_overlap` has held up three launches.
inline constexpr Kind kRunsSkipped{"runs-skipped", kWarning, std::chrono::minutes(1)};
// A node fails to download a job's next version, while the old one runs.
inline constexpr Kind kDownloadFailing{"download-failing", kWarning, std::chrono::seconds(20)};
// Devices could not take a version, and run an earlier one.
inline constexpr Kind kDevicesLeftBehind{"devices-left-behind", kWarning};
// A fleet's job has no allocation on devices that it selects.
inline constexpr Kind kDevicesIdle{"devices-idle", kWarning, std::chrono::seconds(30)};
// A released version has failed on too many devices.
inline constexpr Kind kVersionStopped{"version-stopped", kCritical, std::chrono::seconds(3)};
// An update waits for a device that went offline while trying it.
inline constexpr Kind kUpdateWaits{"update-waits", kWarning, std::chrono::minutes(10)};
// An update lock delays an update. See docs/reference/updates.md#update-locks.
inline constexpr Kind kUpdateLocked{"update-locked", kWarning, std::chrono::hours(24)};
// The current version's deployment fails. After a rollback it stays for an hour.
inline constexpr Kind kDeploymentFailed{"deployment-failed", kCritical};
// The last finished run of a periodic or parameterized job has failed.
inline constexpr Kind kRunFailed{"run-failed", kCritical};
// A rolling restart stops at an unhealthy allocation.
inline constexpr Kind kRestartFailed{"restart-failed", kWarning};
// A node misses its heartbeats; 10 minutes later if it is ineligible.
inline constexpr Kind kNodeDown{"node-down", kCritical};
// A node with tasks that have a `disconnect` block misses its heartbeats, or an edge node is offline for longer than
// `edge_alert_after`.
inline constexpr Kind kNodeDisconnected{"node-disconnected", kWarning};
// A node's agent is older than the previous release, and gets no new work. See docs/reference/rollouts.md#the-floor.
inline constexpr Kind kAgentTooOld{"agent-too-old", kWarning};
// A node's data disk has less than 15% and less than 10 GiB left.
inline constexpr Kind kNodeFilling{"node-filling", kWarning};
// A node's data disk is full.
inline constexpr Kind kNodeFull{"node-full", kCritical};
// A host volume on a file system of its own has used 90% of its space or inodes.
inline constexpr Kind kVolumeFull{"volume-full", kCritical};
// A move keeps jobs stopped.
inline constexpr Kind kVolumeMoving{"volume-moving", kWarning, std::chrono::seconds(5)};
// A drain could not move a volume, or a failed move has left a second copy. See
// docs/reference/moves.md#when-a-move-is-interrupted.
inline constexpr Kind kVolumeMoveFailed{"volume-move-failed", kWarning, std::chrono::seconds(10)};
// A node's disk does not answer, or is read-only, unreadable or missing. See
// docs/reference/volumes.md#a-share-or-disk-that-hangs, docs/reference/volumes.md#a-disk-that-fails.
inline constexpr Kind kDiskFailing{"disk-failing", kCritical};
// A drive is nearly used up. See docs/reference/hardware.md#faults.
inline constexpr Kind kDriveWorn{"drive-worn", kWarning};
// A drive predicts its failure.
inline constexpr Kind kDriveFailing{"drive-failing", kCritical};
// An array lacks a disk.
inline constexpr Kind kArrayDegraded{"array-degraded", kCritical};
// A bonded card has no link.
inline constexpr Kind kBondDegraded{"bond-degraded", kWarning, std::chrono::seconds(45)};  // A link takes time.
// ECC corrected errors.
inline constexpr Kind kMemoryErrors{"memory-errors", kWarning};
// ECC could not correct an error.
inline constexpr Kind kMemoryFailing{"memory-failing", kCritical};
// Heat slows a part.
inline constexpr Kind kOverheating{"overheating", kWarning};
// A Pi's voltage dipped.
inline constexpr Kind kUndervoltage{"undervoltage", kWarning};
// Connection tracking is nearly full.
inline constexpr Kind kConnectionsFull{"connections-full", kWarning};
// `/state` or `/data` needs a repair. See docs/reference/hardware.md#repair-a-damaged-partition.
inline constexpr Kind kPartitionDamaged{"partition-damaged", kCritical};
// An installed machine started from elsewhere. See docs/reference/network-boot.md#installed-machines.
inline constexpr Kind kDiskBypassed{"disk-bypassed", kWarning};
// A GPU or device has failed or is above `max_celsius`. See docs/devices.md.
inline constexpr Kind kDeviceUnhealthy{"device-unhealthy", kCritical};
// A machine restarted after a kernel panic or a watchdog reset; it is shown for a day, or until the next reboot. See
// docs/reference/hardware.md#crashes.
inline constexpr Kind kMachineCrashed{"machine-crashed", kWarning};
// A server is unreachable or lags.
inline constexpr Kind kServerDown{"server-down", kWarning, std::chrono::seconds(10)};
// A server is down, and one more failure would stop the cluster. Restart no other server.
inline constexpr Kind kQuorumAtRisk{"quorum-at-risk", kCritical, std::chrono::seconds(10)};
// The servers have elected a leader six times in ten minutes, not counting handovers and orderly stops.
inline constexpr Kind kLeaderUnstable{"leader-unstable", kWarning};
// Syncs of a server's Raft log repeatedly take a second or more, so timeouts have grown. See docs/reference/timing.md.
inline constexpr Kind kServerDiskSlow{"server-disk-slow", kWarning, std::chrono::seconds(45)};
// A server repeatedly runs a second or more late.
inline constexpr Kind kServerStarved{"server-starved", kWarning, std::chrono::seconds(45)};
// In the last day a server has dropped the garbled end of its log, and has not restarted since. See
// docs/reference/outages.md#a-garbled-log.
inline constexpr Kind kServerLogDamaged{"server-log-damaged", kWarning};
// Anybody who reaches the leader's API or RPC port controls the cluster. See
// docs/reference/manual-setup.md#what-each-setting-protects.
inline constexpr Kind kClusterOpen{"cluster-open", kWarning};
// The cluster has two servers, which tolerate no more failures than one.
inline constexpr Kind kTwoServers{"two-servers", kInfo, std::chrono::seconds(5)};
// In the last 15 minutes the servers turned away a removed member, a copy of a disk, or a machine whose token has
// expired or is used up.
inline constexpr Kind kAgentRefused{"agent-refused", kWarning};
// The newest version of a profile has failed, or a machine has reverted a stable one. See docs/profiles.md.
inline constexpr Kind kProfileFailed{"profile-failed", kWarning};
// A rollout is paused. See docs/rollouts.md.
inline constexpr Kind kRolloutPaused{"rollout-paused", kWarning};
// A machine has missed a rollout. See docs/reference/rollouts.md#catching-up.
inline constexpr Kind kMachineBehind{"machine-behind", kWarning};
// An operator took a machine back to an older image.
inline constexpr Kind kMachineTakenBack{"machine-taken-back", kInfo};
// The certificate of an agent or an HTTPS name expires soon.
inline constexpr Kind kCertificateExpiring{"certificate-expiring", kWarning};
// Updates from the channel fail. See docs/channels.md.
inline constexpr Kind kChannelFailing{"channel-failing", kWarning, std::chrono::minutes(10)};
// A log receiver keeps refusing a node's lines. Servers without a client only log this.
inline constexpr Kind kLogsFailing{"logs-failing", kWarning, std::chrono::seconds(40)};
// A node's DNS process cannot start, or keeps exiting. See docs/reference/services.md#dns.
inline constexpr Kind kDnsFailing{"dns-failing", kCritical, std::chrono::seconds(5)};
// An edge node pings so often against an idle timeout that it uses more than a megabyte a day. See
// docs/reference/edge.md#idle-timeouts.
inline constexpr Kind kLinkCostly{"link-costly", kWarning};
// A notification target fails.
inline constexpr Kind kNotificationFailing{"notification-failing", kWarning, std::chrono::minutes(1)};
// No scheduled snapshot was saved for two intervals.
inline constexpr Kind kBackupStale{"backup-stale", kWarning};
// A backup, a repository check or a trial restore has failed, or the latest backup lacks a volume. See
// docs/reference/backups.md#repair-a-repository.
inline constexpr Kind kBackupFailing{"backup-failing", kWarning, std::chrono::minutes(6)};  // after one retry
// A job's last restore has failed. It ends with the next restore, with `backup restore -cancel`, or after a week.
inline constexpr Kind kRestoreFailed{"restore-failed", kWarning};
// Backups were paused, or the cluster was restored.
inline constexpr Kind kBackupsPaused{"backups-paused", kWarning};
// Backups are set up, and a node's restic is older than 0.14.
inline constexpr Kind kResticTooOld{"restic-too-old", kWarning};
// No server has the files of a pushed image or an uploaded artifact, as after the restore of a snapshot.
inline constexpr Kind kContentMissing{"content-missing", kCritical};
// The ingress does not understand a route, or another namespace has its name.
inline constexpr Kind kRouteRefused{"route-refused", kWarning};
// Caddy has not loaded a new or changed route.
inline constexpr Kind kRoutePending{"route-pending", kWarning, std::chrono::minutes(2)};
// The ingress is down, or no instance of a route answers it in HTTP. See docs/reference/ingress.md#health.
inline constexpr Kind kRouteUnreachable{"route-unreachable", kCritical, std::chrono::seconds(15)};
// The ingress reaches only some healthy instances of a route.
inline constexpr Kind kRouteDegraded{"route-degraded", kWarning, std::chrono::seconds(30)};
// A route has a login, and its node cannot close its port. See docs/reference/networking.md#private-ports.
inline constexpr Kind kLoginBypassed{"login-bypassed", kWarning};
// Caddy refuses its file, or its node cannot write it, so new routes and logins are not in effect. See docs/reference/ingress.md#reloads.
inline constexpr Kind kCaddyfileRefused{"caddyfile-refused", kCritical};
// An HTTPS name has no certificate. See docs/https.md.
inline constexpr Kind kCertificateMissing{"certificate-missing", kCritical, std::chrono::seconds(15)};
// An HTTPS name no longer points to the ingress. See docs/reference/ingress.md#health.
inline constexpr Kind kNameMisdirected{"name-misdirected", kCritical};
// No node holds a job's floating address, or a port cannot answer there. See docs/reference/floating-addresses.md.
inline constexpr Kind kAddressUnanswered{"address-unanswered", kCritical, std::chrono::seconds(15)};
// Another device answers for a floating address.
inline constexpr Kind kAddressConflict{"address-conflict", kCritical, std::chrono::seconds(3)};
// An instance's data has neither a recent standby copy nor a recent backup, or the only server has no backups or
// scheduled snapshots. See docs/reference/backups.md#health.
inline constexpr Kind kDataUnprotected{"data-unprotected", kWarning, std::chrono::minutes(15)};

inline constexpr Kind kKinds[] = {kServiceDown,      kCheckFailing,        kServiceStarting,    kPortUnpublished,
                                  kItemMissing,      kNetworkSplit,        kAskerUnknown,       kTaskFailing,
                                  kTaskWaiting,      kAccessDenied,        kCallDenied,         kUnplaced,
                                  kTaskHeldBack,     kWaitsForHome,        kDataSplit,          kDataLost,
                                  kDataMissing,      kDataNotShared,       kStandbyStale,       kFailoverFailed,
                                  kRunsSkipped,      kDownloadFailing,     kDevicesLeftBehind,  kDevicesIdle,
                                  kVersionStopped,   kUpdateWaits,         kUpdateLocked,       kDeploymentFailed,
                                  kRunFailed,        kRestartFailed,       kNodeDown,           kNodeDisconnected,
                                  kNodeFull,         kVolumeFull,          kVolumeMoving,       kVolumeMoveFailed,
                                  kDiskFailing,      kDriveWorn,           kDriveFailing,       kArrayDegraded,
                                  kBondDegraded,     kMemoryErrors,        kMemoryFailing,      kOverheating,
                                  kUndervoltage,     kConnectionsFull,     kPartitionDamaged,   kDiskBypassed,
                                  kDeviceUnhealthy,  kMachineCrashed,      kServerDown,         kQuorumAtRisk,
                                  kServerLogDamaged, kTwoServers,          kAgentRefused,       kProfileFailed,
                                  kRolloutPaused,    kCertificateExpiring, kChannelFailing,     kLogsFailing,
                                  kLinkCostly,       kNotificationFailing, kBackupStale,        kBackupFailing,
                                  kBackupsPaused,    kResticTooOld,        kContentMissing,     kRouteRefused,
                                  kRoutePending,     kCaddyfileRefused,    kCertificateMissing, kNameMisdirected,
                                  kDataUnprotected,  kPortSilent,          kDnsFailing,         kLeaderUnstable,
                                  kInstancesMissing, kPortReserved,        kVariableWithheld,   kUpgradeNotFinal,
                                  kServerDiskSlow,   kServerStarved,       kAddressUnanswered,  kAddressConflict,
                                  kRouteUnreachable, kRouteDegraded,       kLoginBypassed,      kMachineBehind,
                                  kScheduleIgnored,  kMachineTakenBack,    kAgentTooOld,        kClusterOpen,
                                  kNodeFilling,      kBindConflict,        kSecretOutdated,     kRestoreFailed};

}  // namespace steppe::conditions
