#include "agent/cli/declared_blocks/cluster_blocks.h"

#include <algorithm>

#include "agent/cli/declared_blocks/spellings.h"
#include "agent/os/rollout_file/rollout_file.h"
#include "init/base/assert.h"

namespace steppe::cli::declared {
namespace {

using enum Takes;

std::string with_underscores(std::string_view flag) {
  std::string name(flag);
  std::ranges::replace(name, '-', '_');
  return name;
}

Takes takes_of(rollout_file::Takes takes) {
  switch (takes) {
    case rollout_file::Takes::kWord: return kText;
    case rollout_file::Takes::kWords: return kTexts;
    case rollout_file::Takes::kPairs: return kPairs;
    case rollout_file::Takes::kCount: return kCount;
    case rollout_file::Takes::kYesNo: return kFlag;
    case rollout_file::Takes::kSpan: return kDuration;
    case rollout_file::Takes::kSize: return kSize;
  }
  return kText;
}

BlockKeys rollout_keys() {
  BlockKeys keys;
  for (const rollout_file::RolloutSetting& setting : rollout_file::rollout_settings()) {
    if (setting.flag == "image" || setting.flag == "downgrade") continue;

    const std::string name = with_underscores(setting.flag);
    const auto* field =
        schema::RolloutSpec::descriptor()->FindFieldByName(setting.field.empty() ? name : std::string(setting.field));
    keys.push_back(key(name, field->json_name(), takes_of(setting.takes)));
    if (field->has_presence()) keys.back().if_omitted = IfOmitted::kUnset;
  }
  return keys;
}

// clang-format off

std::vector<BlockType> setting_blocks() {
  return {
      {"folder", {}, {key("name", "Name").required().spelled(spelling::short_name)}},
      // The servers have the names and the defaults.
      {"settings", {}, {key("", "Values", kPairs).spelled(spelling::setting_value)}},
      {"scheduler", {}, {
          key("scheduler_algorithm", "SchedulerAlgorithm", kText, "binpack").one_of({"binpack", "spread"}),
          key("memory_oversubscription", "MemoryOversubscriptionEnabled", kFlag),
          key("preempt_system_scheduler", "PreemptionConfig.SystemSchedulerEnabled", kFlag, "true"),
          key("preempt_service_scheduler", "PreemptionConfig.ServiceSchedulerEnabled", kFlag),
          key("preempt_batch_scheduler", "PreemptionConfig.BatchSchedulerEnabled", kFlag),
          key("preempt_sysbatch_scheduler", "PreemptionConfig.SysBatchSchedulerEnabled", kFlag),
          key("node_limit_for_feasibility_checks", "NodeLimitForFeasibilityChecks", kCount)}},
      {"autopilot", {}, {
          key("cleanup_dead_servers", "CleanupDeadServers", kFlag, "true"),
          key("last_contact_threshold", "LastContactThreshold", kDurationText, "200ms"),
          key("max_trailing_logs", "MaxTrailingLogs", kCount, "250"),
          key("min_quorum", "MinQuorum", kCount),
          key("server_stabilization_time", "ServerStabilizationTime", kDurationText, "10s")}},
  };
}

std::vector<BlockType> access_blocks() {
  return {
      {"policy", {key("NAME", "Name")}, {
          key("description", "Description"),
          key("namespace", "JobACL.Namespace"),
          key("job", "JobACL.JobID"),
          key("group", "JobACL.Group"),
          key("task", "JobACL.Task")}},
      {"role", {key("NAME", "Name").spelled(spelling::acl_name)}, {
          key("description", "Description"),
          key("policies", "Policies", kTexts).required()}},
      {"auth_method", {key("NAME", "Name").spelled(spelling::acl_name)}, {
          key("type", "Type").required().one_of({"OIDC", "JWT"}),
          key("max_token_ttl", "MaxTokenTTL", kDurationText).required(),
          key("token_locality", "TokenLocality", kText, "local").one_of({"local", "global"}),
          key("token_name_format", "TokenNameFormat", kText, "${auth_method_type}-${auth_method_name}"),
          key("default", "Default", kFlag),
          key("oidc_discovery_url", "Config.OIDCDiscoveryURL"),
          key("oidc_client_id", "Config.OIDCClientID"),
          key("oidc_client_secret", "Config.OIDCClientSecret", kSecret),
          key("oidc_enable_pkce", "Config.OIDCEnablePKCE", kFlag),
          key("oidc_disable_user_info", "Config.OIDCDisableUserInfo", kFlag),
          key("oidc_scopes", "Config.OIDCScopes", kTexts),
          key("allowed_redirect_uris", "Config.AllowedRedirectURIs", kTexts),
          key("discovery_ca_pem", "Config.DiscoveryCaPem", kTexts),
          key("jwks_url", "Config.JWKSURL"),
          key("jwks_ca_cert", "Config.JWKSCACert"),
          key("jwt_validation_pub_keys", "Config.JWTValidationPubKeys", kTexts),
          key("bound_audiences", "Config.BoundAudiences", kTexts),
          key("bound_issuer", "Config.BoundIssuer", kTexts),
          key("signing_algs", "Config.SigningAlgs", kTexts),
          key("expiration_leeway", "Config.ExpirationLeeway", kDurationText),
          key("not_before_leeway", "Config.NotBeforeLeeway", kDurationText),
          key("clock_skew_leeway", "Config.ClockSkewLeeway", kDurationText),
          key("claim_mappings", "Config.ClaimMappings", kPairs),
          key("list_claim_mappings", "Config.ListClaimMappings", kPairs)}},
      {.name = "binding_rule", .labels = {key("METHOD", "AuthMethod")}, .keys = {
          key("description", "Description"),
          key("selector", "Selector"),
          key("bind_type", "BindType").required().one_of({"role", "policy", "management"}),
          key("bind_name", "BindName")}, .may_repeat = true},
  };
}

// Jobs of several namespaces may have one name.
std::vector<BlockType> job_blocks() {
  return {
      {.name = "grant", .labels = {key("JOB", "JobID")}, .keys = {
          key("namespace", "Namespace", kText, "default")}, .may_repeat = true},
      {.name = "job", .labels = {key("JOB", "JobID")}, .keys = {
          key("namespace", "Namespace", kText, "default"),
          key("start", "Start", kFlag, "true"),
          key("options", "Options", kTexts),
          key("secret_inputs", "SecretInputs", kTexts)}, .may_repeat = true},
  };
}

std::vector<BlockType> network_blocks() {
  return {
      {"connect", {}, {key("bind_names", "Enabled", kFlag).required()}},
      {"connect_name", {key("SERVICE", "Service")}, {key("namespace", "Owner").required()}},
      {"intention", {key("SOURCE", "SourceName"), key("DESTINATION", "DestinationName")}, {
          key("action", "Action").required().one_of({"allow", "deny"}),
          key("description", "Description")}},
      {"public_addresses", {}, {key("addresses", "Addresses", kTexts).required().spelled(spelling::server_address)}},
      {"floating_address", {key("IP", "Address").spelled(spelling::ip_address)}, {
          key("namespace", "ForNamespace", kText, "default")}},
      {"ingress", {}, {
          key("email", "email"),
          key("acme_directory", "acme_directory"),
          key("acme_ca", "acme_ca").spelled(spelling::certificates),
          key("node", "node"),
          key("floating_address", "floating_address").spelled(spelling::ip_address),
          key("all_addresses", "all_addresses", kFlag, "true"),
          key("standby", "steppe_standby"),
          key("image", "image")}},
  };
}

std::vector<BlockType> machine_blocks() {
  return {
      {"channel", {}, {
          key("url", "Settings.URL").spelled(spelling::folder_url),
          key("policy", "Settings.Policy", kText, "announce").one_of({"announce", "rollout"}),
          key("interval", "Settings.Interval", kDuration, "1h").at_least("1s"),
          key("key", "Settings.Key").required().spelled(spelling::certificates),
          nested("rollout", "Settings.Rollout", kBlock, rollout_keys())}},
      {"netboot", {}, {
          key("images", "Images", kTexts).required(),
          key("networks", "Networks", kTexts).spelled(spelling::network),
          key("port", "Port", kCount, "4650").at_least("1"),
          key("unknown", "Unknown", kText, "wait").one_of({"wait", "refuse"}),
          key("datacenter", "Identity.Datacenter"),
          key("node_pool", "Identity.NodePool"),
          key("node_class", "Identity.NodeClass"),
          key("config", "Config", kSecret)}},
      {"netboot_machine", {key("ADDRESS", "Machine").spelled(spelling::boot_id)}, {
          key("action", "Action").required().one_of({"allow", "deny"}),
          key("name", "Identity.Name"),
          key("datacenter", "Identity.Datacenter"),
          key("node_pool", "Identity.NodePool"),
          key("node_class", "Identity.NodeClass")}},
      {"power", {key("MACHINE", "Name")}, {
          key("redfish", "Control.Redfish.URL").spelled(spelling::controller),
          key("user", "Control.Redfish.Username"),
          key("password", "Password", kSecret),
          key("system", "Control.Redfish.System"),
          key("pin", "Control.Redfish.Pin"),
          key("job", "Control.Job.JobID"),
          key("namespace", "Control.Job.Namespace"),
          key("meta", "Control.Job.Meta", kPairs)}},
  };
}

std::vector<BlockType> safety_blocks() {
  return {
      {"backup", {}, {
          key("target", "Settings.Target").required().spelled(spelling::storage_target),
          key("secret", "Keys.Secret", kSecret).write_only(),
          key("interval", "Settings.Interval", kDuration, "6h").at_least("5s"),
          key("prune_interval", "Settings.PruneInterval", kDuration, "1d").at_least("5s"),
          key("keep_last", "Settings.KeepLast", kCount, "8").omitted(IfOmitted::kKept),
          key("keep_daily", "Settings.KeepDaily", kCount, "7").omitted(IfOmitted::kKept),
          key("keep_weekly", "Settings.KeepWeekly", kCount, "4").omitted(IfOmitted::kKept),
          key("keep_monthly", "Settings.KeepMonthly", kCount, "6").omitted(IfOmitted::kKept),
          key("verify_interval", "Settings.VerifyInterval", kDuration, "1d"),
          key("verify_size", "Settings.VerifyBytes", kSize).omitted(IfOmitted::kKept).at_least("1MiB"),
          key("edge", "Settings.Edge", kFlag).omitted(IfOmitted::kKept),
          key("s3_endpoint", "Settings.Endpoint"),
          key("s3_region", "Settings.Region"),
          key("s3_ca", "Settings.CACertificate").spelled(spelling::certificates),
          key("access_key_id", "Keys.AccessKeyID", kSecret),
          key("secret_access_key", "Keys.SecretAccessKey", kSecret),
          key("session_token", "Keys.SessionToken", kSecret).write_only()}},
      {"snapshot_schedule", {}, {
          key("target", "Schedule.Target").required().spelled(spelling::storage_target),
          key("interval", "Schedule.Interval", kDuration, "1h").at_least("5s"),
          key("retain", "Schedule.Retain", kCount, "48").omitted(IfOmitted::kKept).at_least("1"),
          key("s3_endpoint", "Schedule.Endpoint").omitted(IfOmitted::kKept),
          key("s3_region", "Schedule.Region").omitted(IfOmitted::kKept),
          key("s3_ca", "Schedule.CACertificate").omitted(IfOmitted::kKept).spelled(spelling::certificates),
          key("access_key_id", "Schedule.AccessKeyID", kSecret),
          key("secret_access_key", "Schedule.SecretAccessKey", kSecret),
          key("session_token", "Schedule.SessionToken", kSecret).write_only()}},
      {"notify", {key("NAME", "Name").spelled(spelling::short_name)}, {
          key("type", "Target.Type").required()
              .one_of({"ntfy", "slack", "discord", "telegram", "alertmanager", "webhook", "heartbeat"}),
          key("url", "Secrets.URL", kSecret).required(),
          key("severity", "Target.Severity", kText, "warning").one_of({"info", "warning", "critical"}),
          key("kinds", "Target.Kinds", kTexts),
          key("namespaces", "Target.Namespaces", kTexts),
          key("jobs", "Target.Jobs", kTexts),
          key("chat_id", "Target.ChatID"),
          key("interval", "Target.Interval", kDuration, "1m").at_least("1s"),
          key("template", "Secrets.BodyTemplate").write_only(),
          key("target_ca", "Secrets.CACert").write_only().spelled(spelling::certificates),
          key("headers", "Secrets.Headers", kPairs).write_only()}},
  };
}

// clang-format on

}  // namespace

const std::vector<BlockType>& cluster_blocks() {
  static const std::vector<BlockType> kTypes = [] {
    std::vector<BlockType> types;
    for (const auto group :
         {setting_blocks, access_blocks, job_blocks, network_blocks, machine_blocks, safety_blocks}) {
      for (BlockType& type : group()) types.push_back(std::move(type));
    }
    return types;
  }();
  return kTypes;
}

const BlockType& cluster_block(std::string_view name) {
  const auto type = std::ranges::find(cluster_blocks(), name, &BlockType::name);
  STEPPE_ASSERT(type != cluster_blocks().end());
  return *type;
}

}  // namespace steppe::cli::declared
