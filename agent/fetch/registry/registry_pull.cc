// ImagePuller's way to registries and their mirrors.
//
// There is one rule for a node that has a copy of the image: only a refusal that provably comes from the registry keeps
// a task from starting with it. Any other failure is an event.
#include <unistd.h>

#include <algorithm>
#include <deque>
#include <format>

#include "agent/fetch/digest_gone.h"
#include "agent/fetch/registry/endpoints.h"
#include "agent/fetch/registry/pull_state.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::registry {
namespace {

// With a copy on the node, a registry that does not answer at once is not waited for. Nor is one while a user waits.
constexpr Duration kPatienceWithCopy = std::chrono::seconds(10);
constexpr Duration kIdleInLookup = std::chrono::seconds(4), kIdleOfMirror = std::chrono::seconds(30);
constexpr Duration kFailedMirrorPause = std::chrono::minutes(10);

}  // namespace

io::Task<Result<std::vector<Endpoint>>> ImagePuller::endpoints(Pull& pull) {
  const drivers::ContainerConfig& config = pull.request.config;
  const std::string& host = pull.name.host;
  const auto found = std::ranges::find(settings_.options.registries, host, &drivers::RegistryOptions::host);
  const drivers::RegistryOptions options =
      found == settings_.options.registries.end() ? drivers::RegistryOptions() : *found;

  std::vector<Endpoint> out =
      list_endpoints(options, pull.name, config.skip_tls_verify ? Verification::kOffByJob : Verification::kOn);
  bool addressed = config.server_address.empty() || names_registry(config.server_address, host);
  for (Endpoint& place : out) {
    const std::string asked = place.mirror ? registry_host(place.url) : host;
    Credentials credentials;
    // A job's password is for its registry, and for the node's mirror of it only if the job names that.
    const bool meant = place.mirror ? registry_host(config.server_address) == asked
                                    : config.server_address.empty() || names_registry(config.server_address, host);
    if (meant) credentials = {config.username, config.password};
    addressed = addressed || meant;
    if (credentials.empty()) {
      const auto of_node =
          co_await node_credentials(loop_, *processes_, settings_.options, settings_.environment, asked, pull.deadline);
      if (!of_node.ok() && !config.auth_soft_fail)
        co_return Error(Code::kInvalid, "credentials: " + of_node.error().message());
      credentials = or_default(of_node);
    }
    place.username = std::move(credentials.username);
    place.password = std::move(credentials.password);

    const Result<> read = co_await io::run_blocking(loop_, [&]() -> Result<> {
      if (!options.ca_file.empty()) {
        STEPPE_TRY(place.authority, kernel::read_host_file(options.ca_file, Bytes::mib(1)).wrap("ca_file"));
      }
      STEPPE_TRY_VOID(read_certificates("/etc/docker/certs.d/" + asked, place));
      return read_certificates("/etc/containers/certs.d/" + asked, place);
    });
    if (!read.ok()) co_return Error(Code::kInvalid, read.error().message());
    const bool insecure = config.skip_tls_verify || (is_loopback(host) && place.authority.empty());
    place.skip_verify = options.skip_verify || (!place.mirror && insecure);
  }

  if (!addressed)
    pull.request.tell(std::format("The job's credentials are not sent: auth.server_address does not name {}", host));
  co_return out;
}

io::Task<Result<PullAnswer>> ImagePuller::ask_for_manifest(Pull& pull, Endpoint endpoint) {
  PullOrder order{.step = pull.looks_up ? PullOrder::Step::kLookUp : PullOrder::Step::kResolve, .endpoint = endpoint};
  order.architecture = pull.architecture;
  if (pull.copy) order.known_id = pull.copy->image.digest;
  if (!pull.pinned_tag.empty()) order.pinned_tag = pull.pinned_tag.substr(pull.pinned_tag.rfind(':') + 1);

  const bool is_hurried = pull.copy || pull.looks_up;
  io::Deadline deadline = pull.deadline;
  if (is_hurried) deadline.at = std::min(deadline.at, loop_.now() + kPatienceWithCopy);
  // On loopback, https is only tried before http.
  if (is_hurried || pull.has_other_place ||
      (endpoint.url.starts_with("https") && is_loopback(registry_host(endpoint.url))))
    order.patience.tries = 1;
  if (pull.has_other_place) order.patience.idle = kIdleOfMirror;
  if (pull.looks_up) order.patience.idle = kIdleInLookup;

  STEPPE_CO_TRY(ImageStore::Staging staging, co_await io::run_blocking(loop_, [&] { return store_.stage(); }));
  Result<PullAnswer> answer = co_await run_child(pull, std::move(order), staging, std::move(deadline));
  co_await discard(std::move(staging));
  if (!answer.ok() && answer.error().code() == Code::kTimeout && is_hurried)
    co_return Error(Code::kUnavailable, endpoint.url + " does not answer");

  // Only the registry itself can withdraw an image.
  if (answer.ok() || endpoint.mirror) co_return answer;
  if (is_refusal(answer.error().code()) || answer.error().code() == kDigestGone) pull.refusal = answer.error().code();
  co_return answer;
}

io::Task<Result<Image>> ImagePuller::from_endpoint(Pull& pull, Endpoint endpoint) {
  STEPPE_CO_TRY(PullAnswer answer, co_await ask_for_manifest(pull, endpoint));
  if (pull.looks_up) co_return Image{.digest = std::move(answer.digest)};
  if (answer.image.id.empty() && pull.copy) answer.image = pull.copy->image;

  pull.endpoint = std::move(endpoint);
  pull.endpoint.authorization = answer.authorization;
  pull.documents = std::move(answer.documents);
  if (pull.resolves_only) co_return std::move(answer.image);

  // Anybody may claim any digest, so a layer is everybody's only when it was really sent to nobody in particular.
  Stored stored{.name = pull.name.text(),
                .scope = answer.credentials_sent ? pull.request.space : "",
                .image = std::move(answer.image)};
  if (pull.request.keeps_tag) {
    STEPPE_CO_TRY(const Reference pinned, Reference::parse(stored.name + "@" + stored.image.digest));
    stored.name = pinned.text();
  }
  if (stored.scope.empty()) pull.endpoint.username = {}, pull.endpoint.password = {};
  co_return co_await complete(pull, std::move(stored));
}

bool ImagePuller::has_failed_lately(const Endpoint& place) const {
  const auto found = failed_mirrors_.find(registry_host(place.url));
  return place.mirror && found != failed_mirrors_.end() && loop_.now() < found->second + kFailedMirrorPause;
}

io::Task<Result<Image>> ImagePuller::from_any_endpoint(Pull& pull) {
  STEPPE_CO_TRY(std::vector<Endpoint> listed, co_await endpoints(pull));
  std::ranges::stable_partition(listed, [this](const Endpoint& place) { return !has_failed_lately(place); });
  std::deque<Endpoint> places(listed.begin(), listed.end());

  std::vector<std::string> failures;
  Code code = Code::kUnavailable;
  while (!places.empty()) {
    const Endpoint place = std::move(places.front());
    places.pop_front();
    if (place.is_fallback && pull.refusal) continue;

    const std::string host = registry_host(place.url);
    const auto is_same_mirror = [&](const Endpoint& other) { return other.mirror && registry_host(other.url) == host; };
    const bool is_last_resort = has_failed_lately(place) && !failures.empty();
    pull.has_other_place = place.mirror && (is_last_resort || !std::ranges::all_of(places, is_same_mirror));
    Result<Image> image = co_await from_endpoint(pull, place);
    if (image.ok() && place.mirror) failed_mirrors_.erase(host);
    if (image.ok()) co_return image;

    const Code last = image.error().code();
    if (last == Code::kCancelled || last == Code::kTimeout || last == Code::kExhausted) co_return image;
    if (last == Code::kDenied) pull.was_anonymous = place.username.empty() && place.password.empty();
    if (place.mirror && last == Code::kUnavailable) {
      failed_mirrors_[host] = loop_.now();
      std::erase_if(places, is_same_mirror);
      if (!places.empty())
        pull.request.tell(std::format("The mirror {} is passed over: {}", host, image.error().message()));
    }

    // Answers are named before failures to connect, such as that of https to a plain registry on loopback.
    failures.insert(last == Code::kUnavailable ? failures.end() : failures.begin(), image.error().message());
    // Of the answers a refusal outweighs all else, and any answer outweighs silence.
    if (code != Code::kDenied && last != Code::kUnavailable) code = last;
  }

  const char* advice =
      pull.was_anonymous ? " (the image does not exist, or needs credentials)" : " (are the credentials right?)";
  co_return Error(code, join(failures, "; ") + (code == Code::kDenied ? advice : ""));
}

// A task that starts again gets what it ran before, as the tag's copy may be the version that it goes back from.
io::Task<Result<Image>> ImagePuller::fall_back(Pull& pull, Error failure) {
  const bool is_unreached = failure.code() == Code::kUnavailable || failure.code() == Code::kTimeout;
  pull.request.tell(std::format("{}, so the node's copy of the image is used: {}",
                                is_unreached ? "The registry cannot be reached" : "The image cannot be pulled",
                                failure.message()));
  if (pull.last_run) pull.copy = pull.last_run;
  co_return co_await complete(pull, *pull.copy);
}

io::Task<Result<Image>> ImagePuller::from_registry(Pull& pull) {
  pull.tell_of_download();
  pull.refusal.reset();
  Result<Image> image = co_await from_any_endpoint(pull);
  if (image.ok() || !pull.copy || image.error().code() == Code::kCancelled) co_return image;

  if (!pull.refusal && !pull.request.registry_required) co_return co_await fall_back(pull, image.error());
  // After a refusal the copy is not used again either, when the registry is next unreachable.
  if (pull.refusal == Code::kDenied && (pull.was_anonymous || !pull.copy->scope.empty()))
    co_await io::run_blocking(loop_, [&] { return store_.forget(pull.name.text(), pull.copy->scope), true; });
  co_return image;
}

io::Task<bool> ImagePuller::is_local_build(Pull& pull) {
  const std::string& socket = settings_.options.docker_socket;
  if (socket.empty() || ::access(socket.c_str(), F_OK) != 0 || pull.request.config.force_pull) co_return false;

  Result<ImageStore::Staging> staging = co_await io::run_blocking(loop_, [&] { return store_.stage(); });
  if (!staging.ok()) co_return false;

  PullOrder order{.step = PullOrder::Step::kAskDocker,
                  .endpoint = {.url = socket},
                  .local_builds_only = true,
                  .inspects_only = true};
  const Result<PullAnswer> answer = co_await run_child(pull, std::move(order), *staging, pull.deadline);
  co_await discard(*std::move(staging));
  co_return answer.ok();
}

io::Task<Result<ImagePuller::Tag>> ImagePuller::look_up(const drivers::ContainerConfig& config, io::Deadline deadline) {
  const Request request{.config = config, .tell = [](const std::string&) {}};
  Pull pull{.request = request, .deadline = std::move(deadline), .looks_up = true};
  STEPPE_CO_TRY(pull.name, Reference::parse(config.image));

  const bool is_local = co_await is_local_build(pull);
  if (is_local) co_return Tag{.is_local_build = true};

  STEPPE_CO_TRY(Image image, co_await from_any_endpoint(pull));
  if (!is_digest(image.digest)) co_return Error(Code::kCorrupt, "the process that pulls has found no digest");
  co_return Tag{.digest = std::move(image.digest)};
}

io::Task<Result<std::vector<std::string>>> ImagePuller::environment_of(const drivers::ContainerConfig& config,
                                                                       std::string digest, io::Deadline deadline) {
  const Request request{.config = config, .tell = [](const std::string&) {}};
  Pull pull{.request = request, .deadline = std::move(deadline), .resolves_only = true};
  STEPPE_CO_TRY(pull.name, Reference::parse(config.image));
  pull.name.digest = std::move(digest);

  STEPPE_CO_TRY(Image image, co_await from_any_endpoint(pull));
  co_return std::move(image.process.env);
}

}  // namespace steppe::registry
