#include "agent/fetch/registry/credentials.h"

#include <unistd.h>

#include <format>
#include <map>

#include "agent/fetch/registry/manifest.h"
#include "agent/fetch/registry/reference.h"
#include "agent/schema/codec.h"
#include "agent/schema/registry.pb.h"
#include "init/base/saved_text.h"
#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/process.h"

namespace steppe::registry {
namespace {

Result<std::string> find_helper(const std::vector<std::string>& environment, const std::string& helper) {
  for (const std::string& entry : environment) {
    if (!entry.starts_with("PATH=")) continue;
    for (const std::string_view directory : split(std::string_view(entry).substr(5), ':')) {
      std::string path = std::format("{}/docker-credential-{}", directory, helper);
      if (path.starts_with('/') && ::access(path.c_str(), X_OK) == 0) return path;
    }
  }
  return {Code::kInvalid, std::format("docker-credential-{} is not in the agent's PATH", helper)};
}

}  // namespace

Result<ConfigEntry> find_in_docker_config(std::string_view text, const std::string& host) {
  schema::DockerConfigFile config;
  if (!schema::read_json(as_plain_utf8(text), &config).ok())  // its error could quote a password
    return {Code::kInvalid, "expected JSON in the form of Docker's config.json"};

  // In order, since several keys may name one host.
  const std::map<std::string, std::string> helpers(config.cred_helpers().begin(), config.cred_helpers().end());
  for (const auto& [name, helper] : helpers) {
    if (registry_host(name) == host) return ConfigEntry{.helper = helper};
  }

  const std::map<std::string, schema::DockerAuth> auths(config.auths().begin(), config.auths().end());
  for (const auto& [name, entry] : auths) {
    if (registry_host(name) != host) continue;
    if (!entry.identity_token().empty()) return ConfigEntry{{kIdentityTokenUser, Secret(entry.identity_token())}};
    const auto both = unbase64(trim(entry.auth()));
    if (!both.ok() || (!both->empty() && !both->contains(':')))
      return {Code::kInvalid, host + ": auth is not USER:PASSWORD in base64"};
    const size_t colon = both->find(':');
    ConfigEntry found{{entry.username(), Secret(entry.password())}};
    if (!both->empty())
      found.credentials = {both->substr(0, colon), Secret(std::string(trim(both->substr(colon + 1))))};
    if (!found.credentials.empty()) return found;
  }
  return ConfigEntry{.helper = config.creds_store()};
}

io::Task<Result<Credentials>> node_credentials(io::Loop& loop, io::Processes& processes,
                                               const drivers::ContainerOptions& options,
                                               std::vector<std::string> environment, std::string host,
                                               io::Deadline deadline) {
  ConfigEntry entry;
  if (!options.auth_config.empty()) {
    auto read = [&] { return kernel::read_host_file(options.auth_config, Bytes::mib(1)); };
    STEPPE_CO_TRY(const std::string text, co_await io::run_blocking(loop, read));
    STEPPE_CO_TRY(entry, find_in_docker_config(text, host).wrap(options.auth_config));
  }
  if (entry.helper.empty()) entry.helper = options.auth_helper;
  if (!entry.credentials.empty() || entry.helper.empty()) co_return entry.credentials;
  io::SpawnOptions helper{.arguments = {"get"}, .environment = std::move(environment)};
  STEPPE_CO_TRY(helper.program, find_helper(helper.environment, entry.helper));
  const std::string address = host == "docker.io" ? "https://index.docker.io/v1/" : host;
  STEPPE_CO_TRY(const kernel::Fd input, kernel::sealed_memfd("registry", as_bytes(address), kernel::Executable::kNo));
  STEPPE_CO_TRY(const kernel::Fd output, kernel::memory_file("credentials"));
  (void)::lseek(input.get(), 0, SEEK_SET);
  helper.descriptors = {{input.get(), 0}, {output.get(), 1}};
  STEPPE_CO_TRY(const auto child, processes.spawn(helper));
  STEPPE_CO_TRY(const io::ExitStatus exit, co_await child->wait(std::move(deadline)));
  STEPPE_CO_TRY(const std::string said, kernel::read_all(output, helper.program, Bytes::mib(1)));
  if (!exit.ok() && said.contains("credentials not found")) co_return Credentials();
  schema::DockerCredentials answer;
  // What it printed may be a password.
  if (!exit.ok() || !schema::read_json(said, &answer).ok()) {
    co_return Error(Code::kInvalid,
                    std::format("{} gave no credentials for {} (exit code {})", helper.program, host, exit.code));
  }
  co_return Credentials{answer.username(), Secret(answer.secret())};
}

}  // namespace steppe::registry
