#pragma once

#include <string>
#include <vector>

#include "agent/cluster/connections/pool.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"
#include "agent/server/keyring/keyring.h"
#include "init/io/disk.h"

namespace steppe::server {

// Those on a server's disk; none when it has no file of them. Errors say what to do.
io::Task<Result<std::vector<Secret>>> read_recovery_keys(io::Directory& directory);
// Replaces that file. `keys` are by their ids.
io::Task<Result<>> write_recovery_keys(io::Directory& directory, std::map<std::string, Secret> keys);

// The cluster's recovery keys on this server's disk, and how every server comes to have them.
//
//   the cluster has none   the leader draws one, and uses it only once most servers have it on their disks: what it
//                          encrypts can be read as long as the log can
//   this server lacks one  it asks the others for it, until one gives it
//   no server has it       after a snapshot of another cluster was restored: an operator gives it (Keyring.Recover)
//
// Servers talk about keys only with those that proved to be servers of this cluster (connection pool/hello.h).
class KeyKeeper {
 public:
  struct Parts {
    io::Loop& loop;
    Rng& rng;
    log::Logger logger;
    io::Directory& directory;  // its file "keyring" lies there
    connections::Pool& conn_pool;
    Core& core;
  };
  explicit KeyKeeper(Parts parts) : parts_(std::move(parts)), ring_(*parts_.core.keyring), writing_(parts_.loop, 1) {}

  void add_methods(endpoint::Dispatcher& dispatcher);
  io::Task<Result<>> read();
  // Runs on every server of a cluster.
  io::Task<void> fetch_missing(std::stop_token stop);
  // The leader calls it again and again: keys are made, become active, grow old and are replaced.
  io::Task<endpoint::Outcome<>> tend();

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  io::Task<Result<>> keep(Secret key);
  io::Task<Result<Secret>> shared_key();
  io::Task<size_t> give_to_others(Secret key);
  Done found_keyring();
  Done replace_root_key(std::vector<schema::ItemWrite> before);
  Done add_rsa_half(RootKey key);
  Done note_eddsa(RootKey key);
  Done withdraw_unused_key();
  Done seal_anew(const RootKey& old);
  Done write(std::vector<schema::ItemWrite> writes);

  Done answer_fetch(const schema::KeyringFetchRequest& request, const Call& call, schema::KeyringFetchReply& reply);
  Done answer_keep(const schema::KeyringKeepRequest& request, const Call& call, schema::GenericReply& reply);
  Done answer_recover(const schema::KeyringKeepRequest& request, const Call& call, schema::GenericReply& reply);

  Parts parts_;
  Keyring& ring_;
  io::Permits writing_;
  Secret drawn_;  // a first key that too few servers have yet
  MonoTime next_withdrawal_;
};

}  // namespace steppe::server
