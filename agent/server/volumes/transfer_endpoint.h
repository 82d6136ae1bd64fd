#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/volumes/mover.h"

namespace steppe::server {

// Authorises exports and imports of volumes and passes them to the node; begins, shows and cancels moves.
class TransferEndpoint {
 public:
  TransferEndpoint(VolumeContext& context, Mover& mover) : context_(context), core_(context.core), mover_(mover) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  Done export_range(const schema::VolumeExportRequest& request, const Call& call, schema::VolumeExportReply& reply);
  Done import_range(const schema::VolumeImportRequest& request, const Call& call, schema::VolumeImportReply& reply);
  Done begin_move(const schema::VolumeMoveRequest& request, const Call& call, schema::VolumeMoveReply& reply);
  Done cancel_move(const schema::VolumeMoveRequest& request, const Call& call, schema::VolumeMoveReply& reply);
  Done get_move(const schema::VolumeReadRequest& request, const Call& call, schema::VolumeMoveReply& reply);

  Done check_revertible(const schema::VolumeMove& move, std::stop_token stop);
  endpoint::Outcome<> show_node_data(const std::string& node_id, const Call& call,
                                     schema::VolumeMoveReply& reply) const;

  VolumeContext& context_;
  Core& core_;
  Mover& mover_;
};

}  // namespace steppe::server
