// A plugin of QEMU's emulation that counts all instructions of a guest with one processor, the kernel's too. At the
// end of each round that a program marks (mark.h), it prints "round WORKLOAD INSTRUCTIONS". Waiting counts nothing.
//
// The interface: https://www.qemu.org/docs/master/devel/tcg-plugins.html, version 4.
#include <cinttypes>
#include <cstddef>
#include <cstdio>
#include <cstring>

#include "bench/guests/mark.h"

extern "C" {
struct qemu_plugin_tb;  // instructions that are translated and run as one
struct qemu_plugin_insn;
struct qemu_plugin_scoreboard;
struct qemu_plugin_u64 {
  qemu_plugin_scoreboard* scoreboard;
  size_t offset;
};
qemu_plugin_scoreboard* qemu_plugin_scoreboard_new(size_t size);
uint64_t qemu_plugin_u64_sum(qemu_plugin_u64 counter);
void qemu_plugin_register_vcpu_tb_trans_cb(uint64_t id, void (*translated)(uint64_t id, qemu_plugin_tb* block));
void qemu_plugin_register_vcpu_tb_exec_inline_per_vcpu(qemu_plugin_tb* block, int operation, qemu_plugin_u64 counter,
                                                       uint64_t amount);
void qemu_plugin_register_vcpu_insn_exec_cb(qemu_plugin_insn* instruction, void (*runs)(unsigned processor, void* data),
                                            int registers, void* data);
size_t qemu_plugin_tb_n_insns(const qemu_plugin_tb* block);
qemu_plugin_insn* qemu_plugin_tb_get_insn(const qemu_plugin_tb* block, size_t index);
size_t qemu_plugin_insn_data(const qemu_plugin_insn* instruction, void* bytes, size_t size);

[[gnu::visibility("default")]] int qemu_plugin_version = 4;
[[gnu::visibility("default")]] int qemu_plugin_install(uint64_t id, const void* machine, int argc, char** argv);
}

namespace {

constexpr int kAdd = 0;  // QEMU_PLUGIN_INLINE_ADD_U64

qemu_plugin_u64 instructions = {};
uint64_t round_start = 0;

void marked(unsigned, void* data) {
  const auto workload = reinterpret_cast<uintptr_t>(data);
  const uint64_t now = qemu_plugin_u64_sum(instructions);
  if (workload != 0) std::fprintf(stderr, "round %" PRIuPTR " %" PRIu64 "\n", workload, now - round_start);
  round_start = now;
}

void translated(uint64_t, qemu_plugin_tb* block) {
  const size_t count = qemu_plugin_tb_n_insns(block);
  qemu_plugin_register_vcpu_tb_exec_inline_per_vcpu(block, kAdd, instructions, count);

  for (size_t i = 0; i < count; ++i) {
    qemu_plugin_insn* instruction = qemu_plugin_tb_get_insn(block, i);
    unsigned char bytes[8];
    if (qemu_plugin_insn_data(instruction, bytes, sizeof bytes) != 7) continue;
    if (std::memcmp(bytes, "\x0f\x1f\x80", 3) != 0) continue;

    uint32_t operand = 0;
    std::memcpy(&operand, bytes + 3, sizeof operand);
    const uintptr_t number = operand - steppe::bench::kMarkBase;
    if (number > steppe::bench::kMaxMark) continue;
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the callback's data is a number
    qemu_plugin_register_vcpu_insn_exec_cb(instruction, marked, 0, reinterpret_cast<void*>(number));
  }
}

}  // namespace

int qemu_plugin_install(uint64_t id, const void*, int, char**) {
  instructions.scoreboard = qemu_plugin_scoreboard_new(sizeof(uint64_t));
  qemu_plugin_register_vcpu_tb_trans_cb(id, translated);
  return 0;
}
