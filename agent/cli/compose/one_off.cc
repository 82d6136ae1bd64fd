#include "agent/cli/compose/one_off.h"

#include <algorithm>
#include <format>

#include "agent/cli/compose/deployed_project.h"
#include "agent/cli/compose/local_project.h"
#include "agent/compose/long_forms.h"
#include "agent/model/groups/image_volumes.h"
#include "agent/model/settings/job_settings.h"

namespace steppe::cli {
namespace {

using YamlKind = compose::Node::Kind;

compose::Node& entry_of(compose::Node& map, const std::string& key, YamlKind kind) {
  compose::Node* found = map.find(key);
  return found != nullptr && found->kind == kind ? *found : map.set(key, map.derive(kind));
}

void set_list(compose::Node& map, const std::string& key, const OneOff::Words& texts) {
  compose::Node& list = map.set(key, map.derive(YamlKind::kList));
  for (const std::string& text : texts) list.items.push_back(list.scalar(text));
}

Result<> take_words(const compose::Node* written, std::optional<OneOff::Words>& words) {
  if (words || written == nullptr || written->is_null()) return {};

  STEPPE_TRY(compose::Words parts, compose::split_words(written->text));
  for (const compose::Node& item : written->items) parts.words.push_back(item.text);
  words = std::move(parts.words);
  return {};
}

void make_it_wait(const OneOff& one_off, compose::Node& service) {
  for (const char* key :
       {"command", "container_name", "labels", "scale", "tty", "stdin_open", "healthcheck", "restart"})
    service.erase(key);
  if (compose::Node* deploy = service.find("deploy")) {
    for (const char* key : {"replicas", "restart_policy", "update_config"}) deploy->erase(key);
  }
  entry_of(service, "healthcheck", YamlKind::kMap).set("disable", service.scalar("true"));
  entry_of(service, "x-steppe", YamlKind::kMap).set("once", service.scalar("true"));
  service.set("init", service.scalar("true"));

  if (one_off.is_detached) {
    set_list(service, "entrypoint",
             {"sh", "-c", std::format("until [ -e {0} ]; do sleep 1; done; . {0}", kOneOffScript)});
  } else {
    set_list(service, "entrypoint", {"/sbin/docker-init", "--pause"});
    service.set("stop_signal", service.scalar("SIGKILL"));
  }
}

// A mount without a source would get a new volume for each run, which nothing deletes.
void share_anonymous_volumes(compose::Project& project, compose::Node& service) {
  const std::string task = compose::task_name(service.key);
  for (compose::Node& mount : entry_of(service, "volumes", YamlKind::kList).items) {
    if (mount.text_at("type") != "volume" || !mount.text_at("source").empty()) continue;

    const std::string name = model::image_volume_name({project.name, task}, 0, mount.text_at("target"));
    entry_of(entry_of(project.root, "volumes", YamlKind::kMap), name, YamlKind::kMap).set("name", mount.scalar(name));
    mount.set("source", mount.scalar(name));
  }
}

Result<> apply_run_flags(const OneOff& one_off, const compose::Project& project, compose::Node& service) {
  if (!one_off.user.empty()) service.set("user", service.scalar(one_off.user));
  if (!one_off.folder.empty()) service.set("working_dir", service.scalar(one_off.folder));
  if (!one_off.has_service_ports) service.erase("ports");
  if (compose::Node* networks = service.find("networks"); networks != nullptr && !one_off.has_aliases) {
    for (compose::Node& network : networks->items) network.erase("aliases");
  }

  for (const std::string& pair : one_off.variables) {
    compose::Node value = service.scalar(pair.substr(pair.find('=') + 1));
    value.is_private = true;
    entry_of(service, "environment", YamlKind::kMap).set(pair.substr(0, pair.find('=')), std::move(value));
  }

  compose::Node more = service.derive(YamlKind::kMap);
  set_list(more, "volumes", one_off.mounts);
  set_list(more, "ports", one_off.ports);
  const std::string home(compose::lookup_in(project.variables)("HOME").value_or("/"));
  STEPPE_TRY_VOID(compose::lengthen_service(more, {project.directory, home}));
  for (const compose::Node& list : more.items) {
    for (const compose::Node& item : list.items) {
      std::vector<compose::Node>& own = entry_of(service, list.key, YamlKind::kList).items;
      std::erase_if(own, [&](const compose::Node& old) { return old.text_at("target") == item.text_at("target"); });
      own.push_back(item);
    }
  }
  return {};
}

}  // namespace

Result<> OneOff::add_to(compose::Project& project) {
  compose::Node* original = project.root.find("services")->find(service);
  if (original == nullptr) return {Code::kNotFound, std::format("the project has no service \"{}\"", service)};
  if (original->text_at("network_mode").contains(':'))
    return original->error(
        "it shares another service's network, which a further container cannot join: use `compose exec`");

  // As in Docker, another entrypoint does not get the service's command.
  compose::Node copy = *original;
  if (!entrypoint) STEPPE_TRY_VOID(take_words(copy.find("command"), command));
  STEPPE_TRY_VOID(take_words(copy.find("entrypoint"), entrypoint));
  if (has_service_ports || !ports.empty()) original->erase("ports");
  STEPPE_TRY_VOID(apply_run_flags(*this, project, copy));

  if (copy.text_at("image").empty()) copy.set("image", copy.scalar(project.name + "-" + service));
  for (const char* key : {"build", "hostname"}) copy.erase(key);
  std::erase_if(entry_of(copy, "x-steppe", YamlKind::kMap).items,
                [](const compose::Node& setting) { return setting.key != job_settings::kCache.name(); });
  share_anonymous_volumes(project, copy);
  make_it_wait(*this, copy);
  project.root.find("services")->set(name, std::move(copy));
  return {};
}

void OneOff::finish(schema::TaskGroup& group) const {
  auto& meta = *group.mutable_meta();
  meta[job_settings::kOneOff.key] = compose::task_name(service);
  meta.erase(job_settings::kAfter.key);
  meta.erase(job_settings::kAddress.key);
  if (has_aliases) meta[job_settings::kAliases.key] += "," + compose::task_name(service);
}

OneOff::Words OneOff::arguments(const Words& image_entrypoint, const Words& image_command) const {
  Words out = entrypoint.value_or(image_entrypoint);
  if (out.size() == 1 && out[0].empty()) out.clear();
  std::ranges::copy(command.value_or(entrypoint ? Words() : image_command), std::back_inserter(out));
  return out;
}

io::Task<Result<>> remove_one_off(Context& context, std::string project, std::string group) {
  STEPPE_CO_TRY(const std::optional<schema::Job> job, co_await find_project_job(context, project));
  if (!job || job->stop()) co_return Result<>();

  schema::JobRegisterRequest request;
  *request.mutable_job() = *job;
  compose::remove_groups(*request.mutable_job(), [&](const schema::TaskGroup& one) { return one.name() == group; });
  if (request.job().task_groups().empty())
    STEPPE_CO_TRY_VOID(co_await context.request("DELETE", project_path(project), {}));
  else STEPPE_CO_TRY_VOID(co_await resubmit_job(context, std::move(request)));
  co_return Result<>();
}

}  // namespace steppe::cli
