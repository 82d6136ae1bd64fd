#pragma once

#include <string>

#include "agent/client/homes/task_data.h"

// Compares a path with the node's record of it. Pure.
//
//   the record       the path now                          result
//   any              empty, on another file system         other-file-system: its disk is probably not mounted
//   held files       has files, on another file system     other-file-system, unless it has become a share
//   held files       empty                                 empty
//   in use           empty, and the same directory         none: its task has emptied it
//   moved away       gone                                  none: the move has deleted it
//   another volume   any                                   none
namespace steppe::client {

// Returns a value for HomeData.fault, or "" if a task may start on the path.
std::string fault_of(const schema::HomeData& known, const TaskData& now);

// Returns what to record when a task starts on the path. A change of its content counts as the instance's.
schema::HomeData continued_data(const schema::HomeData& known, const TaskData& now);

// Returns the record with what a later look has found. It never forgets that there were files, and notes if a task has
// emptied the path.
schema::HomeData observed_data(const schema::HomeData& known, const TaskData& now);

// Returns the record of a path on which no task runs any more. It stays in use while its directory is not there.
schema::HomeData rested_data(const schema::HomeData& known, const TaskData& now);

// Returns the record as it counts after a power cut. Files that are gone then were lost, unless a task is known to empty
// the path.
schema::HomeData data_after_reboot(const schema::HomeData& known);

// Whether a look could still change the record.
bool is_worth_a_look(const schema::HomeData& known);

}  // namespace steppe::client
