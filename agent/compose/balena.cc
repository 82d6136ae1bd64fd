// What a project that was written for balena expects beyond Docker: its labels, its variables and Dockerfile.template.
// The facts are from balena's reference of docker-compose.yml, and of the variables in a container.
#include <algorithm>
#include <format>

#include "agent/compose/long_forms.h"
#include "agent/compose/service.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

struct FeaturePath {
  std::string_view feature;
  NodePath path;
};

constexpr FeaturePath kFeaturePaths[] = {{"dbus", {"/run/dbus", "/host/run/dbus"}},
                                         {"firmware", {"/lib/firmware", "/lib/firmware", true}},
                                         {"kernel-modules", {"/lib/modules", "/lib/modules", true}},
                                         {"sysfs", {"/sys", "/sys"}}};

constexpr Keys::Reason kLackingFeatures[] = {
    {"balena-api", "there is no balena API"},
    {"resin-api", "there is no balena API"},
    {"journal-logs", "tasks log to no journal: use `compose logs`"},
    {"procfs", "nothing can be mounted at /proc: write `pid: host`"},
    {"supervisor-api", "there is no supervisor: hold off updates with `flock /alloc/update.lock`"}};

// Returns what follows "io.balena.", or the older "io.resin.". It is empty for other labels.
std::string_view balena_key(std::string_view key) {
  for (const std::string_view prefix : {"io.balena.", "io.resin."}) {
    if (key.starts_with(prefix)) return key.substr(prefix.size());
  }
  return {};
}

std::span<const Node> labels_of(const Node& service) {
  const Node* labels = service.find("labels");
  return labels == nullptr ? std::span<const Node>() : labels->items;
}

bool builds_only_from_template(Files& files, const Node& service) {
  const Node* build = service.find("build");
  if (build == nullptr || !build->is_map()) return false;

  const std::string context = build->text_at("context");
  return build->text_at("dockerfile").ends_with(".template") ||
         (files.is_file(context + "/Dockerfile.template") && !files.is_file(context + "/Dockerfile"));
}

void read_feature(Translator& all, Service& service, const Node& label, std::string_view feature) {
  if (const auto* known = std::ranges::find(kFeaturePaths, feature, &FeaturePath::feature);
      known != std::end(kFeaturePaths)) {
    all.out.has_host_paths = true;
    if (all.options.storage.host_paths == HostPaths::kNode) return bind_node_path(all, service, label, known->path);
    return all.report.note(label,
                           std::format("it does not get {}: no node of the pool allowed host paths at the first `up`",
                                       known->path.source));
  }

  if (feature == "balena-socket") {
    all.out.has_host_paths = true;
    service.balena_variables["DOCKER_HOST"] = hcl_text("unix:///var/run/balena-engine.sock");
    return bind_node_path(all, service, label, {"/var/run/docker.sock", "/var/run/balena-engine.sock"});
  }
  if (feature == "gpu") {
    service.wants_gpu = true;
    return;
  }

  const auto* lack = std::ranges::find(kLackingFeatures, feature, &Keys::Reason::key);
  all.report.note(label, std::format("it has no effect, since {}",
                                     lack != std::end(kLackingFeatures) ? lack->text : "Steppe has no such feature"));
}

std::string with_value(const std::string& text, std::string_view name, std::string_view value) {
  const std::string mark = std::format("%%{}%%", name);
  std::string out;
  size_t done = 0;
  for (size_t at = text.find(mark); at != std::string::npos; at = text.find(mark, done)) {
    out.append(text, done, at - done).append(value);
    done = at + mark.size();
  }
  return out.append(text, done);
}

}  // namespace

bool is_balena_project(const Project& project, Files& files) {
  const auto is_for_balena = [&](const Node& service) {
    return builds_only_from_template(files, service) ||
           std::ranges::any_of(labels_of(service), [](const Node& label) { return !balena_key(label.key).empty(); });
  };
  return files.is_file(project.directory + "/balena.yml") ||
         std::ranges::any_of(project.root.find("services")->items, is_for_balena);
}

void read_balena_service(Translator& all, Service& service) {
  if (!all.is_for_balena) return;

  service.balena_variables = {{"BALENA_APP_NAME", hcl_text(all.project.name)},
                              {"BALENA_DEVICE_NAME_AT_INIT", R"("${node.unique.name}")"},
                              {"BALENA_DEVICE_UUID", R"("${node.unique.id}")"},
                              {"BALENA_SERVICE_NAME", hcl_text(service.node.key)}};
  constexpr std::string_view kFeatures = "features.";
  for (const Node& label : labels_of(service.node)) {
    const std::string_view key = balena_key(label.key);
    const bool is_on = label.text == "1" || lower(label.text) == "true" || lower(label.text) == "on";
    if (key.starts_with(kFeatures) && is_on) read_feature(all, service, label, key.substr(kFeatures.size()));
    else if (key.starts_with("update."))
      all.report.note(label, "it has no effect: a device downloads the new version, and then stops the old one");
  }
}

bool read_dockerfile_template(Translator& all, const Node& at, const std::string& context, const std::string& file,
                              Build& build) {
  if (!all.is_for_balena || !context.starts_with('/') || !(file.empty() || file.ends_with(".template"))) return false;

  const std::string path = PathBase{context}.resolve(file.empty() ? "Dockerfile.template" : file);
  if (file.empty() && !all.files.is_file(path)) return false;

  const Result<std::string> text = all.files.read(path);
  if (!text.ok()) all.report.refuse(at, text.error().message());
  build.dockerfile = text.value_or("");
  build.is_template = true;
  if (build.dockerfile.contains("_MACHINE_NAME%%"))
    all.report.note(at,
                    "%%BALENA_MACHINE_NAME%% becomes generic-amd64 or generic-aarch64: write a board's name in its "
                    "place if an image needs it");
  return true;
}

Result<> choose_platform(std::string_view platform, Build& build) {
  if (build.is_for_pool) build.arguments.insert(build.arguments.begin(), std::format("--platform={}", platform));
  build.is_for_pool = false;
  if (!std::exchange(build.is_template, false)) return {};

  const bool is_arm64 = platform.starts_with("linux/arm64") || platform == "linux/aarch64";
  const bool is_amd64 = platform.starts_with("linux/amd64") || platform == "linux/x86_64";
  if (!is_arm64 && !is_amd64 && platform != "linux/arm/v7")
    return {Code::kInvalid, "a Dockerfile.template takes one platform: linux/amd64, linux/arm64 or linux/arm/v7"};

  const std::string_view arch = is_arm64 ? "aarch64" : is_amd64 ? "amd64" : "armv7hf";
  const std::string_view machine = is_arm64 ? "generic-aarch64" : is_amd64 ? "generic-amd64" : "generic-armv7ahf";
  for (const std::string prefix : {"BALENA_", "RESIN_"})
    build.dockerfile =
        with_value(with_value(build.dockerfile, prefix + "ARCH", arch), prefix + "MACHINE_NAME", machine);
  return {};
}

}  // namespace steppe::compose
