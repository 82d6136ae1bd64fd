#include "drivers/oci/mount_tree.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <format>
#include <ranges>

#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::oci {
namespace {

constexpr int kMaxLinks = 40;  // as the kernel has it

kernel::Fd open_entry(int directory, const std::string& name) {
  return kernel::Fd(::openat(directory, name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
}

Result<kernel::Fd> open_or_make(int directory, const std::string& name, MountTree::Missing missing) {
  kernel::Fd fd = open_entry(directory, name);
  if (!fd && errno == ENOENT && missing != MountTree::Missing::kFail) {
    const bool file = missing == MountTree::Missing::kMakeFile;
    const int made =
        file ? ::mknodat(directory, name.c_str(), S_IFREG | 0644, 0) : ::mkdirat(directory, name.c_str(), 0755);
    if (made != 0 && errno != EEXIST) return Error::from_errno(errno, "make " + name);
    fd = open_entry(directory, name);
    // The agent's umask is not the container's.
    if (fd && made == 0 && !file) (void)::fchmodat(fd.get(), ".", 0755, 0);
  }
  if (!fd) return Error::from_errno(errno, "open " + name);
  return fd;
}

void push_parts(std::string_view path, std::vector<std::string>& left) {
  const std::vector<std::string_view> parts = split(path, '/');
  for (const std::string_view part : parts | std::views::reverse) {
    if (!part.empty() && part != ".") left.emplace_back(part);
  }
}

}  // namespace

MountTree::MountTree(isolate::PlanBuilder& plan, std::vector<kernel::Fd>& keep, kernel::DetachedMount root)
    : plan_(plan), keep_(keep) {
  mounts_[""] = root.fd();
  plan_.inherit(root.fd());
  const uint32_t place = plan_.text("root");
  isolate::Step& step = plan_.step(isolate::Op::kAttach, "mount the image");
  step.fd = root.fd();
  step.fd2 = AT_FDCWD;
  step.text = place;
  keep_.push_back(root.release());
}

Result<MountTree::Found> MountTree::resolve(std::string_view path, Missing missing) const {
  std::vector<Found> walked;
  walked.push_back({"", open_entry(root(), ".")});
  std::vector<std::string> left;
  push_parts(path, left);
  for (int links = 0; !left.empty();) {
    const std::string name = std::move(left.back());
    left.pop_back();
    if (name == "..") {
      if (walked.size() > 1) walked.pop_back();
      continue;
    }
    Found next{walked.size() == 1 ? name : walked.back().path + "/" + name, {}};
    if (const auto mount = mounts_.find(next.path); mount != mounts_.end()) {
      if (mount->second >= 0) next.fd = kernel::Fd(::fcntl(mount->second, F_DUPFD_CLOEXEC, 3));
    } else if (walked.back().fd) {
      const Missing here = left.empty() || missing == Missing::kFail ? missing : Missing::kMakeDirectory;
      STEPPE_TRY(next.fd, open_or_make(walked.back().fd.get(), name, here));
      char target[4096];
      if (const ssize_t n = ::readlinkat(next.fd.get(), "", target, sizeof target); n > 0) {
        if (++links > kMaxLinks) return Error::from_errno(ELOOP, "follow " + next.path);
        if (target[0] == '/') walked.resize(1);
        push_parts({target, static_cast<size_t>(n)}, left);
        continue;
      }
    }
    walked.push_back(std::move(next));
  }
  return std::move(walked.back());
}

Result<std::string> MountTree::read(std::string_view path) const {
  auto found = resolve(path, Missing::kFail);
  if (!found.ok() || !found->fd) return std::string();
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(found->fd, path));
  if (info.type != kernel::FileType::kFile) return std::string();
  return kernel::read_host_file(std::format("/proc/self/fd/{}", found->fd.get()), Bytes::mib(4)).wrap(path);
}

void MountTree::cover(const std::string& path, int fd) {
  std::erase_if(mounts_, [&](const auto& entry) { return entry.first.starts_with(path + "/"); });
  mounts_[path] = fd;
}

Result<> MountTree::attach(kernel::DetachedMount mount, std::string_view target) {
  const std::string what = std::format("mount at {}", target);
  kernel::Fd fd = mount.release();
  STEPPE_TRY(const kernel::FileInfo source, kernel::stat_fd(fd, target));
  const bool directory = source.type == kernel::FileType::kDirectory;
  STEPPE_TRY(const Found place, resolve(target, directory ? Missing::kMakeDirectory : Missing::kMakeFile).wrap(what));
  if (place.path.empty() || place.path == "proc" || place.path.starts_with("proc/")) {
    return {Code::kInvalid, what + ": nothing can be mounted over / or in /proc"};
  }
  if (place.fd) {
    STEPPE_TRY(const kernel::FileInfo there, kernel::stat_fd(place.fd, target));
    if (directory != (there.type == kernel::FileType::kDirectory)) {
      return {Code::kInvalid, std::format("{}: the source is a {} and the target is not (is the source missing?)", what,
                                          directory ? "directory" : "file")};
    }
  }
  plan_.inherit(fd.get());
  const uint32_t path = plan_.text(place.path);
  isolate::Step& step = plan_.step(isolate::Op::kAttach, what);
  step.fd = fd.get();
  step.fd2 = root();
  step.text = path;
  cover(place.path, fd.get());
  keep_.push_back(std::move(fd));
  return {};
}

Result<> MountTree::mount_inside(const char* type, std::string_view target, uint64_t attributes, const char* options) {
  const std::string what = std::format("mount {} at /{}", type, target);
  STEPPE_TRY(const Found place, resolve(target, Missing::kMakeDirectory).wrap(what));
  // Covers and sysctls name /proc by its path (CVE-2019-16884).
  if (place.path != target) return {Code::kInvalid, what + ": the image has a symbolic link there"};
  const uint32_t kind = plan_.text(type), path = plan_.text(place.path), settings = plan_.text(options);
  isolate::Step& step = plan_.step(isolate::Op::kMountNew, what);
  step.fd2 = root();
  step.text = kind;
  step.text2 = path;
  step.text3 = settings;
  step.a = attributes;
  cover(place.path, -1);
  return {};
}

void MountTree::move_from_template(const std::string& from, const std::string& target) {
  const uint32_t source = plan_.text(from), path = plan_.text(target);
  isolate::Step& step = plan_.step(isolate::Op::kMoveTree, "cover /" + target);
  step.fd2 = root();
  step.text = source;
  step.text2 = path;
}

}  // namespace steppe::oci
