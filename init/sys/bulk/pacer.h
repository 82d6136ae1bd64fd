#pragma once

#include <string_view>

#include "init/base/bytes.h"
#include "init/base/clock.h"
#include "init/io/child.h"
#include "init/sys/kernel/fd.h"

// Bulk writes go to the disk as they are made, a window at a time (write_window.h), and rest while Raft's syncs are
// slow. That makes nothing durable: tree_sync.h does. A process has one pacer (decision 0440). Any thread.
namespace steppe::bulk {

// These block, so the agent calls them by bulk::run() or a HangGuard. An error may be that of an earlier write.
//
// Writes a stream at the file's position. Its last bytes wait for the next call, or for close().
Result<> write(const kernel::Fd& file, std::string_view name, ByteView data);
Result<> close(kernel::Fd& file, std::string_view name);
// Paces a range that was written in another way.
Result<> write_out(const kernel::Fd& file, std::string_view name, uint64_t offset, uint64_t size);

// The agent calls this before it has threads. Until then note_log_sync() does nothing.
Result<> follow_log_syncs();
void note_log_sync(Duration took);
// Is zero if the log has not synced lately.
Duration recent_log_sync();

// Lets a child read the log's pace, which it cannot change. The child calls follow_parent() before it opens a file.
void offer_to(io::SpawnOptions& child);
void follow_parent();

}  // namespace steppe::bulk
