#pragma once

#include "agent/endpoint/harms.h"
#include "agent/server/backups/backup_context.h"

// Finds out what a setup of backups would do. It only reads the target. Loop thread.
namespace steppe::server {

struct BackupSetup {
  enum class Content : uint8_t {
    kNone,
    kOwn,  // It is the cluster's present target.
    kForeign,  // Another cluster may have made its backups, and may still run.
  };

  BackupTarget target;  // with all that the request leaves out
  Content content = Content::kNone;
  schema::Harms harms;
};

// A request with a Plan is judged by that. An error says why the setup cannot be made.
io::Task<Result<BackupSetup>> examine_setup(BackupContext& context, schema::BackupSetupRequest request,
                                            std::stop_token stop);

schema::Harm takeover_harm(const schema::BackupSettings& settings);
bool is_same_place(const schema::BackupSettings& one, const schema::BackupSettings& other);

}  // namespace steppe::server
