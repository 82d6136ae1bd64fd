#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/schema/rpc.pb.h"
#include "agent/schema/task_download.h"
#include "init/base/clock.h"

namespace steppe::cli {

// "1.2 GiB of 4.0 GiB (30 %)", or only what has arrived.
std::string show_download(const schema::TaskDownload& download);

// What a command that waits has to say of its allocations' downloads.
class DownloadNews {
 public:
  // Returns a line for each download that has moved. More than three share one line, at most every ten seconds.
  std::vector<std::string> lines(const google::protobuf::RepeatedPtrField<schema::AllocListStub>& allocs, MonoTime now);

 private:
  std::map<std::string, std::string> told_;  // by the line's subject
  MonoTime next_summary_;
};

}  // namespace steppe::cli
