// Reads mount tables and options with libmount.
#include <libmount/libmount.h>
#include <sys/sysmacros.h>

#include <cerrno>
#include <cstdio>
#include <memory>

#include "init/sys/kernel/mount_syntax/options.h"
#include "init/sys/kernel/mounts.h"

namespace steppe::kernel {
namespace {

// Without this, libmount skips a line that it cannot read.
int note_bad_line(libmnt_table* table, const char*, int line) {
  *static_cast<int*>(mnt_table_get_userdata(table)) = line;
  return -EINVAL;
}

MountEntry entry_of(libmnt_fs* mount) {
  const auto text = [](const char* value) { return std::string(value == nullptr ? "" : value); };
  const dev_t device = mnt_fs_get_devno(mount);
  unsigned long propagation = 0;
  mnt_fs_get_propagation(mount, &propagation);

  return {.id = mnt_fs_get_id(mount),
          .parent = mnt_fs_get_parent_id(mount),
          .device = std::to_string(major(device)) + ":" + std::to_string(minor(device)),
          .root = text(mnt_fs_get_root(mount)),
          .target = text(mnt_fs_get_target(mount)),
          .options = text(mnt_fs_get_vfs_options(mount)),
          .type = text(mnt_fs_get_fstype(mount)),
          .source = text(mnt_fs_get_source(mount)),
          .super_options = text(mnt_fs_get_fs_options(mount)),
          .shared = (propagation & MS_SHARED) != 0};
}

bool is_for_fstab(const std::string& option) {
  if (option == "defaults") return true;

  unsigned long kinds = 0;
  mnt_optstr_get_flags(option.c_str(), &kinds, mnt_get_builtin_optmap(MNT_USERSPACE_MAP));
  if ((kinds & (MNT_MS_COMMENT | MNT_MS_XCOMMENT)) != 0) return true;
  // Others with a value, such as SMB's user=NAME, must not get lost.
  if (option.contains('=')) return false;

  unsigned long kept = ~0UL;
  mnt_optstr_get_flags(option.c_str(), &kept, mnt_get_builtin_optmap(MNT_USERSPACE_MAP));
  constexpr unsigned long kHarmless =
      MNT_MS_NOAUTO | MNT_MS_USER | MNT_MS_USERS | MNT_MS_OWNER | MNT_MS_GROUP | MNT_MS_NETDEV | MNT_MS_NOFAIL;
  return ((kinds | ~kept) & kHarmless) != 0;
}

}  // namespace

Result<std::vector<MountEntry>> parse_mountinfo(std::string_view text) {
  std::vector<MountEntry> entries;
  if (text.empty()) return entries;

  const auto close_stream = [](FILE* file) { std::fclose(file); };
  const std::unique_ptr<FILE, decltype(close_stream)> stream(
      ::fmemopen(const_cast<char*>(text.data()), text.size(), "r"));
  const std::unique_ptr<libmnt_table, void (*)(libmnt_table*)> table(mnt_new_table(), mnt_unref_table);
  const std::unique_ptr<libmnt_iter, void (*)(libmnt_iter*)> next(mnt_new_iter(MNT_ITER_FORWARD), mnt_free_iter);
  if (!stream || !table || !next) return Error::from_errno(ENOMEM, "read mountinfo");

  int bad_line = 0;
  mnt_table_set_userdata(table.get(), &bad_line);
  mnt_table_set_parser_errcb(table.get(), note_bad_line);
  if (mnt_table_parse_stream(table.get(), stream.get(), "mountinfo") != 0 || bad_line != 0)
    return {Code::kCorrupt, "mountinfo: cannot read line " + std::to_string(bad_line)};

  for (libmnt_fs* mount = nullptr; mnt_table_next_fs(table.get(), next.get(), &mount) == 0;) {
    if (mnt_fs_get_root(mount) == nullptr) return {Code::kCorrupt, "mountinfo: it is another kind of table"};
    entries.push_back(entry_of(mount));
  }
  return entries;
}

MountOptionMeaning meaning_of_mount_option(const std::string& option) {
  if (is_for_fstab(option)) return {.for_fstab = true};
  if (option.contains('=')) return {};

  unsigned long set = 0, kept = ~0UL;
  for (unsigned long* flags : {&set, &kept})
    mnt_optstr_get_flags(option.c_str(), flags, mnt_get_builtin_optmap(MNT_LINUX_MAP));
  return {.sets = set, .clears = ~kept};
}

}  // namespace steppe::kernel
