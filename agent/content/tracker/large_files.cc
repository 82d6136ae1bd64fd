#include "agent/content/tracker/large_files.h"

#include <format>
#include <set>

#include "agent/fetch/registry/reference.h"
#include "agent/lib/content_names/shared_name.h"
#include "agent/model/image_pins.h"
#include "agent/schema/job.pb.h"
#include "agent/server/content/needs.h"

namespace steppe::content {
namespace {

// `what` is a digest, or the name of an image.
std::string large_file_name(std::string_view space, std::string_view what) { return std::format("{} {}", space, what); }

std::map<std::string, uint64_t> large_files_in(const schema::HeldFiles& held) {
  std::map<std::string, uint64_t> sizes;
  for (const schema::SharedFile& file : held.files()) {
    if (file.repository().empty()) sizes[large_file_name(file.namespace_(), file.digest())] = file.size();
  }
  for (const schema::HeldImage& image : held.images()) {
    sizes[large_file_name(image.namespace_(), image.digest())] = image.size();
    sizes[large_file_name(image.namespace_(), image.name())] = image.size();
  }

  std::erase_if(sizes, [](const auto& entry) { return entry.second < kSmallestPreferredFile; });
  return sizes;
}

// Returns the digest of the task's image, or else its name. Empty without one.
std::string image_wanted_by(const schema::Job& job, const schema::TaskGroup& group, const schema::Task& task) {
  if (!task.image_pin().digest().empty()) return task.image_pin().digest();

  const auto written = task.config().find("image");
  if (written == task.config().end()) return {};
  const auto image = registry::Reference::parse(model::with_fixed_variables(job, group, task, written->second.text()));
  if (!image.ok()) return {};
  return image->digest.empty() ? image->text() : image->digest;
}

}  // namespace

// A list that a scheduler's thread may still read is never changed.
LargeFiles::Holders& LargeFiles::writable(const std::string& name) {
  std::shared_ptr<Holders>& holders = holders_[name];
  holders = holders ? std::make_shared<Holders>(*holders) : std::make_shared<Holders>();
  return *holders;
}

void LargeFiles::replace(const NodeId& node, const schema::HeldFiles& before, const schema::HeldFiles& after) {
  const std::map<std::string, uint64_t> had = large_files_in(before), has = large_files_in(after);
  for (const auto& [name, size] : had) {
    if (has.contains(name)) continue;
    Holders& holders = writable(name);
    holders.erase(node);
    if (holders.empty()) holders_.erase(name);
  }
  for (const auto& [name, size] : has) {
    if (!had.contains(name)) writable(name)[node] = size;
  }
}

std::map<NodeId, uint64_t> LargeFiles::bytes_held(const schema::Job& job, const schema::TaskGroup& group) const {
  Digests wanted;
  for (const schema::Task& task : group.tasks()) {
    wanted.merge(artifact_digests(job, group, task));
    if (std::string image = image_wanted_by(job, group, task); !image.empty()) wanted.insert(std::move(image));
  }

  Holders bytes;
  for (const std::string& what : wanted) {
    Holders of_file;
    for (const std::string& space : {job.namespace_(), std::string()}) {
      const auto found = holders_.find(large_file_name(space, what));
      if (found != holders_.end()) of_file.insert(found->second->begin(), found->second->end());
    }
    for (const auto& [node, size] : of_file) bytes[node] += size;
  }
  return bytes;
}

}  // namespace steppe::content
