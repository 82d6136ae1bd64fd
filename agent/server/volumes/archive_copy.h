#pragma once

#include "agent/server/volumes/move_link.h"

// Copies a dynamic volume by export and import, for a move with a node of an earlier release.
namespace steppe::server {

// Fails if the source has files that cannot move. Its job may be running.
MoveLink::Done check_archivable(const MoveLink& link);
// Copies and verifies a volume that nothing uses. It resumes where an earlier call has ended.
MoveLink::Done copy_as_archive(const MoveLink& link);

}  // namespace steppe::server
