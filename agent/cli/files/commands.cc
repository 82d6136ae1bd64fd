#include "agent/cli/files/commands.h"

#include "agent/cli/core/shared_flags.h"

namespace steppe::cli {
namespace {

std::vector<Command> tls_rows() {
  return {
      {"tls", "", "certificates for the agents and those who ask them"},
      {"tls ca", "", "authorities"},
      {"tls ca create",
       "",
       "make an authority, which signs the cluster's certificates",
       {{"domain", kText, "domain of the cluster (default nomad)"}, {"common-name", kText, "name of the authority"}},
       tls_ca_create},
      {"tls cert", "", "certificates"},
      {"tls cert create",
       "",
       "make a certificate and its key",
       {{"server", kSwitch, "for a server"},
        {"client", kSwitch, "for an agent without a server"},
        {"cli", kSwitch, "for whoever asks the API"},
        {"additional-dnsname", kList, "another name; may be repeated"},
        {"additional-ipaddress", kList, "another address; may be repeated"},
        {"ca", kText, "the authority (default DOMAIN-agent-ca.pem)"},
        {"key", kText, "its key (default DOMAIN-agent-ca-key.pem)"},
        {"days", kText, "how long it holds (default 365)"},
        {"domain", kText, "domain of the cluster (default nomad)"}},
       tls_cert_create},
  };
}

std::vector<Command> config_validate_rows() {
  return {
      {"config", "", "the agent's configuration"},
      {"config validate", "<path>...", "check configuration files, or directories of them", {}, config_validate},
  };
}

std::vector<Command> fmt_rows() {
  return {
      {"fmt",
       "[path...]",
       "put job and configuration files into their canonical layout",
       {{"check", kSwitch, "change nothing; 1 when a file is not in it"},
        {"list", kSwitch, "name the files that change (default true)"},
        {"write", kSwitch, "write them (default true)"},
        {"recursive", kSwitch, "directories below, too"}},
       format_files},
  };
}

}  // namespace

void add_files_commands(std::vector<Command>& all) {
  add_rows(all, tls_rows());
  add_rows(all, config_validate_rows());
  add_rows(all, fmt_rows());
}

}  // namespace steppe::cli
