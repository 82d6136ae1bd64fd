// A service's image, and how it is built.
#include <format>

#include "agent/compose/long_forms.h"
#include "agent/compose/service.h"
#include "agent/model/settings/job_settings.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

std::string built_name(const Translator& all, const Node& service) {
  // A repository's name has single separators between letters and digits.
  std::string out;
  for (const char c : lower(all.project.name + "-" + service.key)) {
    if (std::isalnum(static_cast<unsigned char>(c)) != 0) out += c;
    else if (!out.ends_with('-')) out += '-';
  }
  if (out.ends_with('-')) out.pop_back();
  return out + ":latest";
}

bool is_built(const Node& service) { return service.find("build") != nullptr && service.find("build")->is_map(); }

// Another service may name the image that one builds.
const Node* builder_of(const Translator& all, const Node& service) {
  if (is_built(service)) return &service;

  const auto tagged = [](const std::string& image) { return image.contains(':') ? image : image + ":latest"; };
  const std::string wanted = tagged(service.text_at("image"));
  for (const Node& other : all.project.root.find("services")->items) {
    const std::string own = other.text_at("image");
    if (is_built(other) && wanted == tagged(own.empty() ? all.project.name + "-" + other.key : own)) return &other;
  }
  return nullptr;
}

void add_build_secrets(Translator& all, Keys& keys, Build& build) {
  for (const Node& use : keys.list("secrets")) {
    const std::string source = use.is_scalar() ? use.text : use.text_at("source");
    const std::string id = use.text_at("target").empty() ? source : use.text_at("target");
    const Node* secret = all.declared("secrets", source);
    if (secret == nullptr || secret->text_at("file").empty())
      all.report.refuse(use, std::format("declare \"{}\" below the file's secrets, with a file", source));
    else build.arguments.push_back(std::format("--secret=id={},src={}", id, secret->text_at("file")));
  }
}

void read_build(Translator& all, const Service& service, const Node& node, const std::string& platform) {
  Keys keys(&node, all.report);
  Build build{.service = service.node.key, .name = built_name(all, service.node)};
  const auto add = [&](std::string_view option, const std::string& value) {
    if (!value.empty()) build.arguments.push_back(std::format("--{}={}", option, value));
  };

  std::string context = keys.text("context");
  if (context.empty()) context = all.project.directory;
  build.dockerfile = keys.text("dockerfile_inline");
  const std::string file = keys.text("dockerfile");
  add("tag", build.name);
  if (!build.dockerfile.empty() || read_dockerfile_template(all, node, context, file, build)) add("file", "-");
  else add("file", file.empty() || !context.starts_with('/') ? file : PathBase{context}.resolve(file));

  const std::vector<std::string> platforms = keys.texts("platforms");
  const std::string asked = platforms.empty() ? platform : join(platforms, ",");
  add("platform", asked);
  build.is_for_pool = all.is_for_balena && asked.empty();
  if (const Result<> chosen = asked.empty() ? Result<>() : choose_platform(asked, build); !chosen.ok())
    all.report.refuse(node, chosen.error().message());

  add("target", keys.text("target"));
  add("network", keys.text("network"));
  add("shm-size", keys.text("shm_size"));
  if (keys.flag("no_cache")) build.arguments.emplace_back("--no-cache");
  if (keys.flag("pull")) build.arguments.emplace_back("--pull");

  for (const auto& [key, option] :
       {std::pair{"args", "build-arg"}, {"labels", "label"}, {"additional_contexts", "build-context"}}) {
    for (const Node& entry : keys.pairs(key)) add(option, entry.is_null() ? "" : entry.key + "=" + entry.text);
  }
  for (const Node& entry : keys.pairs("ssh")) add("ssh", entry.is_null() ? entry.key : entry.key + "=" + entry.text);
  for (const auto& [key, option] : {std::pair{"cache_from", "cache-from"},
                                    {"cache_to", "cache-to"},
                                    {"tags", "tag"},
                                    {"extra_hosts", "add-host"}}) {
    for (const std::string& value : keys.texts(key)) add(option, value);
  }
  add_build_secrets(all, keys, build);

  constexpr std::string_view kByHand =
      "it is not passed to the builder: build the image yourself, and name it in image";
  keys.no_effect({{"provenance", "the cluster runs no attestations"},
                  {"sbom", "the cluster runs no attestations"},
                  {"isolation", "it is for Windows"}});
  keys.refuse({{"entitlements", kByHand}, {"privileged", kByHand}, {"ulimits", kByHand}, {"no_cache_filter", kByHand}});

  build.arguments.emplace_back("--");
  build.arguments.push_back(context);
  all.out.builds.push_back(std::move(build));
}

void read_platform(Translator& all, Service& service, const Node* platform) {
  if (platform == nullptr || platform->text.empty() || platform->text == "linux") return;

  const std::vector<std::string_view> parts = split(platform->text, '/');
  if (parts.size() < 2 || parts[0] != "linux")
    return all.report.refuse(*platform, "nodes run Linux containers: write linux/amd64 or linux/arm64, or remove it");

  const std::string_view name = parts[1] == "x86_64" ? "amd64" : parts[1] == "aarch64" ? "arm64" : parts[1];
  const std::string_view runs_on = name == "386" ? "amd64" : name == "arm" ? "arm64" : name;
  service.more.emplace_back("constraint").set("attribute", "\"${attr.cpu.arch}\"").set_text("value", runs_on);
}

void read_pull_policy(Translator& all, Service& service, Keys& keys) {
  keys.no_effect({{"pull_refresh_after", "the time of the last pull is not kept"}});
  const Node* policy = keys.scalar("pull_policy");
  if (policy == nullptr || policy->text.empty() || policy->text == "build") return;

  const std::string& word = policy->text;
  const bool has_period = word == "daily" || word == "weekly" || word == "refresh" || word.starts_with("every_");
  const bool stays = word == "missing" || word == "if_not_present" || word == "never";
  if (!has_period && !stays && word != "always")
    return all.report.refuse(*policy, "write always, missing, never, build, daily, weekly or every_DURATION");
  if (builder_of(all, service.node) != nullptr) return;

  if (has_period) all.report.note(*policy, "the tag is followed at each `up`, as with always");
  if (word == "never") all.report.note(*policy, "a node that lacks the image pulls it, as with missing");
  service.meta.set_text(job_settings::kPull.key, stays ? "missing" : "always");
}

}  // namespace

void read_image(Translator& all, Service& service, Keys& keys) {
  std::string image = keys.text("image");
  const Node* platform = keys.scalar("platform");
  read_platform(all, service, platform);
  if (const Node* build = keys.take("build"))
    read_build(all, service, *build, platform == nullptr ? "" : platform->text);

  // A task with a volume keeps its digest for as long as the image's name stays, so the name has the digest.
  if (const Node* builder = builder_of(all, service.node)) {
    const std::string name = built_name(all, *builder);
    const auto digest = all.options.image_digests.find(name);
    image = "steppe.internal/" + name + (digest == all.options.image_digests.end() ? "" : "@" + digest->second);
  }

  if (image.empty()) all.report.refuse(service.node, "give the service an image or a build");
  else if (image.ends_with(':') || image.starts_with('/') || image.starts_with(':') || image.contains(' '))
    all.report.refuse(*service.node.find("image"),
                      std::format("\"{}\" is no image's name; is a variable unset?", image));
  service.config.set("image", hcl_config_text(image));
  read_pull_policy(all, service, keys);
}

}  // namespace steppe::compose
