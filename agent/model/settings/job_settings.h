#pragma once

#include "agent/model/settings/command_settings.h"
#include "agent/model/settings/setting.h"

// Every setting that a job gives in `meta`, which Nomad parses too. Validation, updates, Compose's `x-steppe` and
// docs/reference/job-settings.md all read this table. `help` is Markdown for that page.
namespace steppe::job_settings {

// ---- Data ----

inline constexpr Setting kStandby{
    .key = "steppe_standby",
    .places = kJob | kGroup,
    .type = {.is_switch = true, .min_duration = std::chrono::seconds(5), .max_duration = std::chrono::hours(24)},
    .otherwise = "the cluster's setting",
    .change = Change::kInPlace,
    .author = Author::kJobOrComposeFile,
    .help = "Whether the data has a [standby copy](standby.md), or how often that is refreshed. \"on\" is 5m",
};

inline constexpr Setting kStandbyPause{
    .key = "steppe_standby_pause",
    .places = kJob | kGroup,
    .type = {.min_duration = std::chrono::milliseconds(10), .max_duration = std::chrono::minutes(1)},
    .fallback = "250ms",
    .change = Change::kInPlace,
    .author = Author::kJobOrComposeFile,
    .help = "The longest pause of the tasks for a copy or backup. If it is not set, a pause may grow to 10s",
};

inline constexpr Setting kFailover{
    .key = "steppe_failover",
    .places = kJob | kGroup,
    .type = {.words = {"auto", "manual", "overlap"},
             .min_duration = std::chrono::seconds(5),
             .max_duration = std::chrono::hours(1)},
    .fallback = "manual",
    .author = Author::kJobOrComposeFile,
    .help =
        "Turns on [automatic failover](failover.md#automatic-failover), with this lease. \"auto\" is 30s. "
        "\"overlap\" needs [no lease](failover.md#instances-that-may-overlap)",
};

inline constexpr Setting kFailoverLoss{
    .key = "steppe_failover_loss",
    .places = kJob | kGroup,
    .type = {.words = {"any"}, .min_duration = std::chrono::seconds(10), .max_duration = std::chrono::hours(720)},
    .otherwise = "three intervals, or two and the lease, and at least 2m",
    .change = Change::kInPlace,
    .author = Author::kJobOrComposeFile,
    .help = "The [most that an automatic failover may lose](failover.md#automatic-failover)",
};

inline constexpr Setting kBackup{
    .key = "steppe_backup",
    .places = kJob | kGroup,
    .type = {.is_switch = true},
    .fallback = "on",
    .change = Change::kInPlace,
    .author = Author::kJobOrComposeFile,
    .help = "Whether the data is [backed up](backups.md)",
};

inline constexpr Setting kBackupDump{
    .key = "steppe_backup_dump",
    .places = kTask,
    .type = {.text = "a shell command"},
    .change = Change::kInPlace,
    .author = Author::kJobOrComposeFile,
    .help = "Prints a dump, which is backed up beside the files",
};

inline constexpr Setting kBackupLoad{
    .key = "steppe_backup_load",
    .places = kTask,
    .type = {.text = "a shell command"},
    .change = Change::kInPlace,
    .author = Author::kJobOrComposeFile,
    .help = "Reads that dump at a restore",
};

inline constexpr Setting kCache{
    .key = "steppe_cache",
    .places = kJob | kGroup | kTask,
    .type = {.text = "a list of patterns", .may_be_empty = true},
    .author = Author::kJobOrComposeFile,
    .help = "The volumes and paths that may be lost, and so have no [home](homes.md)",
};

// ---- Groups ----

inline constexpr Setting kTogether{
    .key = "steppe_together",
    .places = kJob,
    .type = {.is_switch = true, .may_be_empty = true},
    .fallback = "off",
    .is_respelled = true,
    .help = "Whether all groups [run on one node](groups.md#groups-that-stay-together)",
};

inline constexpr Setting kInstances{
    .key = "steppe_instances",
    .places = kJob,
    .type = {.min_number = 1, .max_number = INT32_MAX, .may_be_empty = true},
    .fallback = "1",
    .help = "How many times such a service runs all its groups",
};

inline constexpr Setting kNetworks{
    .key = "steppe_networks",
    .places = kGroup,
    .type = {.text = "a list of names", .may_be_empty = true},
    .fallback = "default",
    .help = "The networks of a group that stays together with others",
};

inline constexpr Setting kAliases{
    .key = "steppe_aliases",
    .places = kGroup,
    .type = {.text = "a list of names", .may_be_empty = true},
    .help = "More names of such a group. `NETWORK:NAME` holds on that network only",
};

inline constexpr Setting kAfter{
    .key = "steppe_after",
    .places = kGroup,
    .type = {.text = "a list of groups", .may_be_empty = true},
    .help = "The groups that it [waits for](groups.md#order)",
};

inline constexpr Setting kOnce{
    .key = "steppe_once",
    .places = kGroup,
    .type = {.is_switch = true, .may_be_empty = true},
    .fallback = "off",
    .is_respelled = true,
    .help = "Whether it [runs once](groups.md#groups-that-run-once) for each version",
};

// ---- Tasks ----

inline constexpr Setting kCheck{
    .key = "steppe_healthcheck",
    .places = kTask,
    .type = {.words = {"image", "off"}, .text = "a command as a JSON list", .may_be_empty = true},
    .is_respelled = true,
    .help = "The task's [own check](groups.md#a-tasks-own-check)",
};

inline constexpr Setting kCheckInterval{
    .key = "steppe_healthcheck_interval",
    .places = kTask,
    .type = {.min_duration = std::chrono::milliseconds(1), .max_duration = std::chrono::days(7), .may_be_empty = true},
    .otherwise = "the image's, or 30s",
    .help = "The time between two runs of that check",
};

inline constexpr Setting kCheckTimeout{
    .key = "steppe_healthcheck_timeout",
    .places = kTask,
    .type = {.min_duration = std::chrono::milliseconds(1), .max_duration = std::chrono::days(7), .may_be_empty = true},
    .otherwise = "the image's, or 30s",
    .help = "How long one run may take",
};

inline constexpr Setting kCheckRetries{
    .key = "steppe_healthcheck_retries",
    .places = kTask,
    .type = {.min_number = 1, .max_number = 1'000'000, .may_be_empty = true},
    .otherwise = "the image's, or 3",
    .help = "How many failures in a row make the task unhealthy",
};

inline constexpr Setting kAwaited{
    .key = "steppe_awaited",
    .places = kTask,
    .type = {.words = {"healthy"}},
    .is_respelled = true,
    .help = "On a prestart sidecar: the main tasks start when its check passes",
};

inline constexpr Setting kAllDevices{
    .key = "steppe_all_devices",
    .places = kTask,
    .type = {.text = "a list of names"},
    .help = "The `device` blocks that get all of a node's healthy [devices](devices.md)",
};

inline constexpr Setting kPull{
    .key = "steppe_pull",
    .places = kTask,
    .type = {.words = {"always", "missing"}},
    .otherwise = "\"missing\" with a home, else \"always\"",
    .change = Change::kInPlace,
    .help = "Whether a new version of the job follows a tag that has moved",
};

// ---- As under Docker ----

inline constexpr Setting kLifeCycle{
    .key = "steppe_life_cycle",
    .places = kJob,
    .type = {.words = {"nomad", "docker"}},
    .fallback = "nomad",
    .help = "Whose rules hold for [starts, restarts and stops](compose-life-cycle.md)",
};

inline constexpr Setting kCompletes{
    .key = "steppe_completes",
    .places = kTask,
    .type = {.is_switch = true},
    .fallback = "off",
    .help = "Whether it is [completed](compose-life-cycle.md#restarts) when it exits with 0",
};

inline constexpr Setting kCheckDeadline{
    .key = "steppe_check_deadline",
    .places = kGroup,
    .type = {.min_duration = std::chrono::seconds(1), .max_duration = std::chrono::hours(24)},
    .otherwise = "only `healthy_deadline` holds",
    .change = Change::kInPlace,
    .help = "How long its checks may fail in a deployment while its tasks run",
};

inline constexpr Setting kRevert{
    .key = "steppe_revert",
    .places = kJob | kGroup,
    .type = {.words = {"stateless", "off"}},
    .fallback = "off",
    .change = Change::kInPlace,
    .help = "Whether a failed version [is reverted](compose-life-cycle.md#a-release-that-fails) if no data is involved",
};

inline constexpr Setting kCpuPercent{
    .key = "steppe_cpu_percent",
    .places = kTask,
    .type = {.min_number = 1, .max_number = 1'000'000},
    .otherwise = "no limit",
    .help = "A container's limit of processor time. 100 is one core",
};

inline constexpr Setting kNetworking{
    .key = "steppe_networking",
    .places = kJob,
    .type = {.words = {"nomad", "docker"}},
    .fallback = "nomad",
    .help = "Whether groups that stay together have [Docker's names, name server and `ping`](compose-networks.md)",
};

inline constexpr Setting kSharedNetworks{
    .key = "steppe_shared_networks",
    .places = kGroup,
    .type = {.text = "a list of NETWORK:NAME"},
    .help = "The names by which the namespace's jobs [share](compose-networks.md#shared-networks) its networks",
};

inline constexpr Setting kInternal{
    .key = "steppe_internal",
    .places = kGroup,
    .type = {.is_switch = true},
    .fallback = "off",
    .help = "Whether it reaches [only its peers and its node](compose-networks.md#internal-networks)",
};

inline constexpr Setting kIpv6{
    .key = "steppe_ipv6",
    .places = kGroup,
    .type = {.is_switch = true},
    .fallback = "off",
    .help =
        "Whether a group with `mode = \"bridge\"` has [IPv6](networking.md#bridges) on a bridge without such a subnet",
};

inline constexpr Setting kOffline{
    .key = "steppe_offline",
    .places = kJob | kGroup,
    .type = {.is_switch = true},
    .fallback = "off",
    .help =
        "Whether its node stores the tasks' variables on disk, to [start without servers](outages.md#after-a-reboot)",
};

inline constexpr Setting kPorts{
    .key = "steppe_ports",
    .places = kGroup,
    .type = {.text = "a list of [ADDRESS:]LABEL:PORT/PROTOCOL"},
    .help = "[Forwards ports](compose-networks.md#published-ports) for one protocol, or on a loopback address",
};

inline constexpr Setting kAddress{
    .key = "steppe_address",
    .places = kGroup,
    .type = {.text = "an IP address", .may_be_empty = true},
    .author = Author::kJobOrComposeFile,
    .help = "The [floating address](floating-addresses.md) at which its ports answer",
};

inline constexpr Setting kPrivatePorts{
    .key = "steppe_private_ports",
    .places = kGroup,
    .type = {.text = "a list of LABEL, LABEL:ingress or LABEL:open"},
    .author = Author::kJobOrComposeFile,
    .help = "The [ports that admit](networking.md#private-ports) only the cluster's members, or only the ingress",
};

inline constexpr Setting kImagePort{
    .key = "steppe_image_port",
    .places = kTask,
    .type = {.text = "LABEL or LABEL:optional"},
    .help = "The port of the group's bridge that leads to [the image's only exposed port](ingress.md#tags)",
};

// ---- Fleets ----

inline constexpr Setting kVerdict{
    .key = "steppe_verdict",
    .places = kJob,
    .type = {.words = {"device", "job"}},
    .otherwise = "\"device\" on edge nodes",
    .change = Change::kInPlace,
    .author = Author::kJobOrComposeFile,
    .help = "Whether an update is [judged](fleets.md) for each device, or for the whole job",
};

inline constexpr Setting kProbation{
    .key = "steppe_probation",
    .places = kJob,
    .type = {.words = {"off"}, .min_duration = std::chrono::seconds(10), .max_duration = std::chrono::hours(168)},
    .fallback = "10m",
    .change = Change::kInPlace,
    .author = Author::kJobOrComposeFile,
    .help = "How long [late crashes](fleets.md#probation) count against a version",
};

inline constexpr Setting kMaxFailures{
    .key = "steppe_max_failures",
    .places = kJob,
    .type = {.max_number = UINT64_MAX, .takes_percentage = true},
    .otherwise = "0, until the version has proved itself",
    .change = Change::kInPlace,
    .author = Author::kJobOrComposeFile,
    .help = "How many devices may fail before a version is stopped",
};

inline constexpr const Setting* kAll[] = {
    &kStandby,   &kStandbyPause,  &kFailover,      &kFailoverLoss, &kBackup,       &kBackupDump,  &kBackupLoad,
    &kCache,     &kTogether,      &kInstances,     &kNetworks,     &kAliases,      &kAfter,       &kOnce,
    &kCheck,     &kCheckInterval, &kCheckTimeout,  &kCheckRetries, &kAwaited,      &kAllDevices,  &kPull,
    &kLifeCycle, &kCompletes,     &kCheckDeadline, &kRevert,       &kCpuPercent,   &kNetworking,  &kSharedNetworks,
    &kInternal,  &kIpv6,          &kOffline,       &kPorts,        &kPrivatePorts, &kImagePort,   &kAddress,
    &kVerdict,   &kMaxFailures,   &kProbation,     &kCompose,      &kHostPaths,    &kBindVolumes, &kStopped,
    &kOneOff,    &kUnpinnedDigest};

// Returns null if the key is no setting.
const Setting* find(std::string_view key);
// Returns the setting that a mistyped name() stands for, or null if none is near.
const Setting* nearest(std::string_view name);

}  // namespace steppe::job_settings
