#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "init/sys/kernel/mounts.h"

// A machine's own root has no shell. Programs are in the task root of its image, and in extensions, whose directory
// `tasks` is a layer over that. Neither is mounted on the host. All calls block and need CAP_SYS_ADMIN.
namespace steppe::kernel {

struct ProgramSources {
  std::string image;       // a squashfs or erofs image, or a directory
  std::string directory;   // of the task root in it
  std::string extensions;  // holds one directory for each; "": none
  std::string host_paths = {};  // see host_path.h
};

// Nullopt on an ordinary host.
std::optional<ProgramSources> machine_programs();

// The layers that the extensions have now, the topmost first.
std::vector<std::string> program_layers(const std::string& extensions);

// The task root with its layers, read-only. Requires a layer.
Result<DetachedMount> mount_program_root(const ProgramSources& sources);

// Moves the calling thread into a new mount namespace: the host as it is, with those programs laid over its root.
// /opt, /srv, /var and the like are those below `host_paths`, as in a container's binds. Mounts propagate both ways.
// kNotFound: the image has no task root. After an error the thread is of no further use.
Result<> enter_program_view(const ProgramSources& sources);

// Runs `work` on a thread that is in such a namespace.
Result<> in_program_view(const ProgramSources& sources, const std::function<void()>& work);
// Such a namespace, for setns(2).
Result<Fd> make_program_view(const ProgramSources& sources);

}  // namespace steppe::kernel
