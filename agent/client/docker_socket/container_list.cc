#include "agent/client/docker_socket/container_list.h"

#include <algorithm>

#include "init/base/text.h"

namespace steppe::client::docker {
namespace {

bool covers(const drivers::SocketGrant& grant, const std::string& space) {
  return std::ranges::any_of(grant.namespaces, [&](const std::string& pattern) { return glob_match(pattern, space); });
}

}  // namespace

Reader::Reader(std::string space, std::string job_id, const std::vector<drivers::SocketGrant>& grants)
    : space_(std::move(space)), job_id_(std::move(job_id)) {
  for (const drivers::SocketGrant& grant : grants) {
    if (glob_match(grant.space, space_) && glob_match(grant.job, job_id_)) grants_.push_back(grant);
  }
}

bool Reader::sees(const Container& container) const {
  if (container.space == space_) return true;
  return std::ranges::any_of(grants_, [&](const auto& grant) { return covers(grant, container.space); });
}

bool Reader::reads_logs(const Container& container) const {
  const bool same_space = container.space == space_;
  if (same_space && container.job_id == job_id_) return true;

  return std::ranges::any_of(
      grants_, [&](const auto& grant) { return grant.logs && (same_space || covers(grant, container.space)); });
}

void ContainerList::record(std::string action, WallTime at, const ContainerRef& container) {
  events_.push_back({next_serial_++, std::move(action), at, container});
  if (events_.size() > kKeptEvents) events_.pop_front();
}

void ContainerList::put(Container container) {
  const auto now = std::make_shared<const Container>(std::move(container));
  const ContainerRef before = std::exchange(containers_[now->id], now);
  const bool ran = before && before->running;

  std::erase(exited_, before);
  if (!now->running) exited_.push_back(now);

  if (!before) record("create", now->started, now);
  if (now->running && !ran) record("start", now->started, now);
  if (now->running || !ran) return;

  if (now->oom_killed) record("oom", now->finished, now);
  record("die", now->finished, now);
}

std::vector<std::string> ContainerList::expire(WallTime now) {
  std::vector<std::string> dropped;
  while (!exited_.empty() && (exited_.size() > kKeptExited || now - exited_.front()->finished > kExitedLifetime)) {
    record("destroy", now, exited_.front());
    dropped.push_back(exited_.front()->id);
    containers_.erase(dropped.back());
    exited_.pop_front();
  }
  return dropped;
}

std::vector<ContainerRef> ContainerList::visible(const Reader& reader) const {
  std::vector<ContainerRef> out;
  for (const auto& [id, container] : containers_) {
    if (reader.sees(*container)) out.push_back(container);
  }

  std::ranges::stable_sort(out, std::greater(), &Container::created);
  return out;
}

ContainerRef ContainerList::by_id(const std::string& id) const {
  const auto found = containers_.find(id);
  return found == containers_.end() ? nullptr : found->second;
}

Result<ContainerRef> ContainerList::find(const Reader& reader, const std::string& wanted) const {
  if (ContainerRef exact = by_id(wanted); exact && reader.sees(*exact)) return exact;

  std::vector<ContainerRef> by_prefix;
  for (const auto& [id, container] : containers_) {
    if (!reader.sees(*container)) continue;
    if (container->name == wanted) return container;
    if (!wanted.empty() && id.starts_with(wanted)) by_prefix.push_back(container);
  }

  if (by_prefix.empty()) return {Code::kNotFound, "No such container: " + wanted};
  if (by_prefix.size() > 1) return {Code::kInvalid, "multiple IDs found with provided prefix: " + wanted};
  return by_prefix.front();
}

}  // namespace steppe::client::docker
