#include "agent/cli/machine/report_text.h"

#include <gtest/gtest.h>

namespace steppe::cli {
namespace {

TEST(MachineReport, SecretsLeaveTheKernelsLog) {
  for (const auto& [line, shown] :
       {std::pair{"Command line: quiet steppe.join_key=c2VjcmV0== steppe.diskless panic=30",
                  "Command line: quiet steppe.join_key=[removed] steppe.diskless panic=30"},
        {R"(steppe.token="two words" "steppe.key=more words" ro)",
         R"(steppe.token=[removed] "steppe.key=[removed] ro)"},
        {"steppe: machine: https://user:word@host/a?token=1 failed", "steppe: machine: https://[removed] failed"},
        {"steppe: machine: maintenance: code 7K2QX-M9ZRB", "steppe: machine: maintenance: code [removed]"},
        {"usb 1-1: SerialNumber: 4C53 0001", "usb 1-1: SerialNumber: [removed]"},
        {"pci 0000:00:03.0: [1022:2000]  type 00", "pci 0000:00:03.0: [1022:2000]  type 00"}}) {
    EXPECT_EQ(without_secrets(line), shown);
  }
}

}  // namespace
}  // namespace steppe::cli
