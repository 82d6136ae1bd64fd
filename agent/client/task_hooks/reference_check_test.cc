#include "agent/client/task_hooks/reference_check.h"

#include "agent/client/hooks/hook_test_world.h"

namespace steppe::client::test {
namespace {

class ReferenceCheckTest : public TaskHookWorld {
 protected:
  std::unique_ptr<TaskHook> make(const TaskHookContext&) override { return make_reference_check_hook(); }
  void set_argument(const std::string& text) { (*task().mutable_config())["argument"].set_text(text); }
};

// Nomad 1.11.3 fails each of these.
TEST_F(ReferenceCheckTest, AnUnknownNameOfTheNodeOrOfNomadFails) {
  for (const std::string name : {"${meta.absent}", "${attr.cpu.absent}", "${node.absent}", "${NOMAD_PORT_absent}"}) {
    set_argument("before " + name);
    EXPECT_TRUE(fails_with(prepare(), Code::kInvalid, name)) << name;
  }
}

TEST_F(ReferenceCheckTest, WhatIsKnownEscapedOrForAShellPasses) {
  for (const char* text : {"${NOMAD_CPU_CORES} ${node.class}", "$${meta.absent}", "${OTHER} ${NOMAD_ABSENT:-x}",
                           "%{ if false }${meta.absent}%{ endif }x"}) {
    set_argument(text);
    EXPECT_TRUE(prepare().ok()) << text;
  }
}

}  // namespace
}  // namespace steppe::client::test
