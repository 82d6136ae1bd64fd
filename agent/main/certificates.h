#pragma once

#include <functional>

#include "agent/cluster/enrollment/certificate_life.h"
#include "agent/main/client_role.h"
#include "agent/main/cluster_role.h"
#include "agent/main/settings.h"
#include "agent/server/membership/replica.h"

// The agent's own certificate: how it gets one from its cluster, and how its end is announced.
namespace steppe::agent {

// (blocks) With `cluster.enabled`: creates or joins the cluster if that is still to do, and puts certificates, keys and
// the servers' addresses into the settings. False: the grant differs from the settings, which have to be read again.
Result<bool> enroll_agent(Settings& settings);

enrollment::CertificateLife certificate_life(const Settings& settings);

struct CertificateParts {
  io::Loop& loop;
  io::Network& network;
  log::Logger logger;
  telemetry::Registry& metrics;
  endpoint::Caller& cluster;
  const Settings& settings;
  server::Replica* server;  // these two may be null
  ClientRole* client;
  const enrollment::CertificateLife& life;  // of the certificate in use
  io::Event& life_changed;  // pulsed
  std::function<Result<>(const Settings&)> use;  // takes the certificates of these settings
  io::Event& turned_away;  // of the connection pool
  std::function<void(const Error&)> start_again;
  ClusterRole& role;
};

// Until it is stopped: renews an issued certificate, and tells log, metrics and servers when any certificate ends.
io::Task<void> watch_certificates(CertificateParts parts, std::stop_token stop);

}  // namespace steppe::agent
