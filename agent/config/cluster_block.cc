#include "agent/config/cluster_block.h"

#include "init/base/ids.h"

namespace steppe::config {

Result<> check_cluster(const AgentConfig& config, bool dev) {
  const Cluster& cluster = config.cluster;
  if (!cluster.create && !cluster.bootstrap_token.empty())
    return {Code::kInvalid, "cluster.bootstrap_token needs cluster.create = true"};
  if (!cluster.enabled && (cluster.create || !cluster.join_token.empty()))
    return {Code::kInvalid, "cluster.create and cluster.join_token need cluster.enabled = true"};
  if (!cluster.enabled) return {};

  if (dev) return {Code::kInvalid, "cluster.enabled does not work with -dev"};
  if (config.tls.http || config.tls.rpc || config.tls.verify_https_client)
    return {Code::kInvalid,
            "cluster.enabled issues the certificates: remove http, rpc and verify_https_client from tls"};
  if (!cluster.create) return {};

  if (!cluster.join_token.empty()) return {Code::kInvalid, "cluster.create and cluster.join_token exclude each other"};
  if (!config.server.enabled || config.server.bootstrap_expect > 1)
    return {Code::kInvalid, "cluster.create needs a server with bootstrap_expect = 1; the others join by a token"};
  if (!Uuid::parse(cluster.bootstrap_token.reveal()).ok())
    return {Code::kInvalid, "cluster.bootstrap_token: expected a random UUID, which becomes the administrator's token"};
  return {};
}

void apply_cluster(AgentConfig& config) {
  if (!config.cluster.enabled || config.tls.rpc_upgrade_mode) return;

  config.acl.enabled = true;
  config.server.introduction.enforcement = "strict";
}

}  // namespace steppe::config
