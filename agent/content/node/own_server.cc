// On a host that is both a server and a node, a layer arrives once. The node reads the server's file, and the server
// takes over the node's download.
#include <fcntl.h>
#include <unistd.h>

#include "agent/content/node/node_content.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/os/images/store_files.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::content {
namespace {

// images::Store verifies a part of the full length, and fetches nothing for it.
std::string part_name(const std::string& digest) { return digits_of(digest) + ".part"; }

}  // namespace

// The server answers only if a job of this node needs the file.
io::Task<Result<NodeContent::File>> NodeContent::open_in_place(const Wanted& wanted, io::Deadline deadline) {
  schema::ContentReadRequest request = read_request(wanted);
  request.set_in_place(true);
  schema::ContentReadReply reply;
  do {
    STEPPE_CO_TRY(reply, co_await read(request, {}, deadline));
  } while (reply.preparing());

  const std::string path = settings_.server_files + "/" + digits_of(wanted.digest);
  STEPPE_CO_TRY(kernel::Fd file, co_await io::run_blocking(loop_, [&] { return kernel::open_host(path, O_RDONLY); }));
  co_await shared_.offer(shared_form(wanted), path);
  co_return File{std::move(file), reply.size()};
}

// The link fails between file systems, and the server then fetches the file.
void NodeContent::share_with_server(const Partial& partial, const std::string& digest) const {
  if (settings_.server_files.empty() || !is_digest(digest)) return;
  const Result<kernel::Beneath> store = images::open_directory(settings_.server_files);
  if (store.ok())
    (void)::linkat(partial.directory().fd(), partial.name().c_str(), store->fd(), part_name(digest).c_str(), 0);
}

// The part is left if the file was refused, or if this server is the leader and has got it as an upload.
io::Task<void> NodeContent::end_sharing(const Wanted& wanted, const File& file, bool is_kept, io::Deadline deadline) {
  if (settings_.server_files.empty()) co_return;
  if (is_kept) (void)co_await open_in_place(wanted, std::move(deadline));

  const auto remove_part = [&]() -> Result<> {
    STEPPE_TRY(const kernel::Beneath store, kernel::Beneath::at(settings_.server_files));
    STEPPE_TRY(const kernel::FileInfo part, store.stat(part_name(wanted.digest)));
    STEPPE_TRY(const kernel::FileInfo own, kernel::stat_fd(file.fd, wanted.digest));
    return part.device == own.device && part.inode == own.inode ? store.remove_tree(part_name(wanted.digest))
                                                                : Result<>();
  };
  (void)co_await io::run_blocking(loop_, remove_part);
}

}  // namespace steppe::content
