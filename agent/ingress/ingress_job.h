#pragma once

#include <string>
#include <string_view>

#include "agent/model/settings/job_settings.h"
#include "init/base/result.h"

// The job that serves HTTPS (decision 0371). It has a namespace of its own, so that no other job can mount the volume
// with its keys or write its variable.
namespace steppe::ingress {

inline constexpr std::string_view kNamespace = "steppe", kJob = "ingress", kTask = "caddy";
// Its service, whose port is that of HTTPS.
inline constexpr std::string_view kService = "steppe-ingress";
// The leader writes these items of the variable, and the job's templates read them.
inline constexpr std::string_view kVariablePath = "nomad/jobs/ingress";
inline constexpr const char *kSitesItem = "sites", *kNetworksItem = "node_networks";
inline constexpr const char *kRootItem = "root", *kRootKeyItem = "root_key";

// In model::kJobFeaturesAttribute: the node can be either end of a relay.
inline constexpr const char* kRelayFeature = "relay";

// A private name answers these source addresses, and the nodes' networks.
inline constexpr std::string_view kPrivateRanges =
    "10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 192.168.0.0/16 ::1/128 fc00::/7 fe80::/10";
// Is in the issuer of a private name's certificate while the ingress has the root that Caddy has made.
inline constexpr std::string_view kCaddysOwnIssuer = "Caddy Local Authority";

struct JobSettings {
  std::string image = "caddy:2.10.2-alpine@sha256:4c6e91c6ed0e2fa03efd5b44747b625fec79bc9cd06ac5235a779726618e530d";
  std::string acme_directory = "https://acme-v02.api.letsencrypt.org/directory";
  std::string acme_ca;  // PEM, by which the directory's server is trusted; empty: the image's authorities
  std::string email;
  std::string node;  // the name of the one that it prefers
  std::string standby;  // the interval of its standby copies; empty: the cluster's setting
  std::string floating_address;  // With one, it moves by itself.
  std::string all_addresses;  // "on": it answers on all addresses of its node; empty: on the one of its ports
  std::string rotate_root;  // "on": a root that Caddy has made gives way to Steppe's

  // The job's meta has each under its key.
  struct Key {
    std::string_view name;
    std::string JobSettings::* member;
  };
};

inline constexpr JobSettings::Key kSettingKeys[] = {{"image", &JobSettings::image},
                                                    {"acme_directory", &JobSettings::acme_directory},
                                                    {"acme_ca", &JobSettings::acme_ca},
                                                    {"email", &JobSettings::email},
                                                    {"node", &JobSettings::node},
                                                    {job_settings::kStandby.key, &JobSettings::standby},
                                                    {"floating_address", &JobSettings::floating_address},
                                                    {"all_addresses", &JobSettings::all_addresses},
                                                    {"rotate_root", &JobSettings::rotate_root}};

// An empty value restores the default. kInvalid if no setting has that name.
Result<> change_setting(JobSettings& settings, std::string_view name, std::string value);

// Returns the job file. kInvalid names a setting that cannot be used.
Result<std::string> job_text(const JobSettings& settings);
// Whether some release has made the file, and nobody has changed more than its settings, which are `settings`.
bool is_shipped_text(std::string_view text, const JobSettings& settings);

}  // namespace steppe::ingress
