#include "agent/model/connect.h"

#include <algorithm>
#include <format>

#include "agent/model/canonicalize.h"
#include "agent/model/interpolate.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

constexpr int64_t kSidecarMhz = 50, kSidecarMemoryMb = 32, kSidecarLogFiles = 2, kSidecarLogFileMb = 2;

std::string sidecar_kind(const schema::Service& service) { return "connect-proxy:" + service.name(); }

// The name may hold ${...}.
std::string as_label(std::string name) {
  const auto odd = [](char c) {
    return (c < '0' || c > '9') && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && c != '-';
  };
  std::ranges::replace_if(name, odd, '_');
  return name;
}

void add_dynamic_port(const std::string& label, schema::NetworkResource* network) {
  for (const auto* ports : {&network->reserved_ports(), &network->dynamic_ports()}) {
    if (std::ranges::contains(*ports, label, &schema::Port::label)) return;
  }
  schema::Port& port = *network->add_dynamic_ports();
  port.set_label(label);
  port.set_to(-1);
}

void expose_checks(schema::Service* service, schema::NetworkResource* network) {
  for (int i = 0; i < service->checks_size(); ++i) {
    schema::ServiceCheck& check = *service->mutable_checks(i);
    if (!check.expose() || lower(check.type()) != "http") continue;
    if (check.port_label().empty() || check.port_label() == service->port_label()) {
      check.set_port_label(std::format("svc_{}_ck_{}", as_label(service->name()), i));
      add_dynamic_port(check.port_label(), network);
    }
    schema::ConsulExposePath path;
    path.set_path((check.path().starts_with('/') ? "" : "/") + check.path().substr(0, check.path().find('?')));
    path.set_listener_port(check.port_label());
    auto& paths =
        *service->mutable_connect()->mutable_sidecar_service()->mutable_proxy()->mutable_expose()->mutable_paths();
    const auto same = [&](const schema::ConsulExposePath& one) {
      return one.path() == path.path() && one.listener_port() == path.listener_port();
    };
    if (std::ranges::none_of(paths, same)) *paths.Add() = std::move(path);
  }
}

schema::Task sidecar_task(const schema::Service& service) {
  const schema::SidecarTask& wanted = service.connect().sidecar_task();
  schema::Task task;
  task.set_name(wanted.name().empty() ? "connect-proxy-" + as_label(service.name()) : wanted.name());
  task.set_driver(std::string(kSidecarDriver));
  task.set_kind(sidecar_kind(service));
  task.mutable_lifecycle()->set_hook("prestart");
  task.mutable_lifecycle()->set_sidecar(true);
  *task.mutable_meta() = wanted.meta();
  task.set_kill_signal(wanted.kill_signal());
  task.set_shutdown_delay(wanted.shutdown_delay());
  if (wanted.has_kill_timeout()) task.set_kill_timeout(wanted.kill_timeout());
  if (wanted.resources().cores() == 0) task.mutable_resources()->set_cpu(kSidecarMhz);
  task.mutable_resources()->set_memory_mb(kSidecarMemoryMb);
  task.mutable_resources()->MergeFrom(wanted.resources());
  task.mutable_log_config()->set_max_files(kSidecarLogFiles);
  task.mutable_log_config()->set_max_file_size_mb(kSidecarLogFileMb);
  task.mutable_log_config()->MergeFrom(wanted.log_config());
  return task;
}

}  // namespace

std::string sidecar_port_label(const schema::Service& service) {
  const std::string& given = service.connect().sidecar_service().port();
  return given.empty() ? "connect-proxy-" + as_label(service.name()) : given;
}

void remove_sidecars(schema::Job* job) {
  const auto is_sidecar = [](const schema::Task& task) {
    return task.kind().starts_with("connect-proxy:") || (task.driver() == kSidecarDriver && !task.kind().empty());
  };
  const auto is_nomads = [](const schema::Constraint& one) {
    return one.l_target().starts_with("${attr.plugins.cni.version.") && one.r_target() == ">= 0.4.0";
  };

  for (schema::TaskGroup& group : *job->mutable_task_groups()) {
    auto& tasks = *group.mutable_tasks();
    tasks.erase(std::remove_if(tasks.begin(), tasks.end(), is_sidecar), tasks.end());
    auto& constraints = *group.mutable_constraints();
    constraints.erase(std::remove_if(constraints.begin(), constraints.end(), is_nomads), constraints.end());
  }
}

void add_sidecars(schema::Job* job) {
  remove_sidecars(job);
  bool added = false;
  for (schema::TaskGroup& group : *job->mutable_task_groups()) {
    for (schema::Service& service : *group.mutable_services()) {
      if (!service.connect().has_sidecar_service() || group.networks().empty()) continue;
      add_dynamic_port(sidecar_port_label(service), group.mutable_networks(0));
      expose_checks(&service, group.mutable_networks(0));
      *group.add_tasks() = sidecar_task(service);
      added = true;
    }
  }
  if (added) canonicalize(job);
}

const schema::Service* service_of_sidecar(const schema::TaskGroup& group, const schema::Task& task) {
  if (task.driver() != kSidecarDriver) return nullptr;
  for (const schema::Service& service : group.services()) {
    if (service.connect().has_sidecar_service() && sidecar_kind(service) == task.kind()) return &service;
  }
  return nullptr;
}

bool offers_by_connect(const schema::TaskGroup& group, std::string_view name) {
  const auto any_text = [](std::string_view) { return std::optional<std::string>("*"); };
  return std::ranges::any_of(group.services(), [&](const schema::Service& service) {
    return (service.connect().native() || service.connect().has_sidecar_service()) &&
           glob_match(replace_tokens(service.name(), any_text), name);
  });
}

}  // namespace steppe::model
