#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/model/standby/standby_policy.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/volumes/home_users.h"
#include "agent/volumes/sets/data_states.h"
#include "agent/volumes/standby.h"

// The one record of data that belongs together (decision 0450). Pure, and for any thread.
//
// A set has the homes of all groups of a job that stay together, and all homes that share a named or dynamic volume with
// one of its own on one node, of whichever job. It is stored in the rows of its homes, standby copy, repositories and
// moves.
namespace steppe::volumes {

struct DataSet {
  // The instance under whose key the standby copy is stored. It keeps that role while it has the copy.
  schema::InstanceName instance = {};
  std::string name =
      {};  // for people: the id of a job whose groups stay together, "volume NAME", or the name of `instance`
  std::set<std::string> whole_jobs = {};  // those of its jobs whose groups stay together
  model::StandbyPolicy policy = {};  // It fails over by itself only if all its instances ask for that.

  std::vector<schema::Home> homes = {};  // That of `instance` is first. Empty before the first start.
  schema::Standby standby = {};  // blank without a row
  std::vector<schema::BackupRepository> repositories = {};  // those of its homes that have a row
  std::set<std::string> moves = {};  // the keys of the running moves of its volumes

  DataState state = DataState::kSound;
  DataState home_state = DataState::kSound;  // what `state` would be without a restore or failover
  std::string cause = {};  // of `state`, for people

  std::string key() const { return instance_key(instance); }
  // The node with the newest data of `instance`. Empty without a home.
  std::string node_id() const { return homes.empty() ? "" : homes.front().copies(0).node_id(); }
  // Tells whether the allocations of this job and name are its own.
  bool has_instance(std::string_view job_id, std::string_view alloc_name) const;
  bool allows(DataAction action) const { return volumes::allows(state, action); }
  // kDenied says why it may not begin now.
  Result<> check(DataAction action) const;
  // Tells whether no node that is up has all its data.
  bool lacks_its_data() const { return home_state >= DataState::kLost; }
};

// `key` is that of any of its instances, which needs neither a home nor a job.
DataSet data_set(const state::Snapshot& snapshot, std::string_view key);
DataSet data_set(const state::Snapshot& snapshot, const state::AllocView& alloc);
// Each set that has one of these homes, once.
std::vector<DataSet> data_sets(const state::Snapshot& snapshot, const std::vector<schema::Home>& homes);

// DataSet::lacks_its_data() for one home of a set.
bool lacks_its_data(const state::Snapshot& snapshot, const schema::Home& home);

// Asks for the moment that its standby copy is to be: without the homes whose jobs want none, and without unchanged host
// paths unless a job has asked for the copy.
schema::MomentRequest copy_request(const state::Snapshot& snapshot, const DataSet& set);
// The time between refreshes. It is longer than the jobs' if the last one has needed more than the usual pause.
Duration copy_interval(const DataSet& set);

// The allocations of its instances, also those that have ended.
std::vector<state::AllocView> allocs_of(const state::Snapshot& snapshot, const DataSet& set);
// The other allocations on the node that mount its data, as batch jobs and readers do.
std::vector<state::AllocView> visitors_of(const state::Snapshot& snapshot, const DataSet& set, std::string_view node_id,
                                          Access access);

// Tells whether a node that is up, and not below the floor, has a finished standby copy of it.
bool has_usable_copy(const state::Snapshot& snapshot, const DataSet& set);
// Tells whether the standby copy lacks a part: one that could not be copied, or a volume that the set has gained since.
bool has_partial_copy(const state::Snapshot& snapshot, const DataSet& set);

// Tells whether a deployment has yet to judge one of its allocations. Files from before that, as of a database that is
// being created, may be of no use as its first copy or backup.
bool is_starting_up(const state::Snapshot& snapshot, const DataSet& set);

}  // namespace steppe::volumes
