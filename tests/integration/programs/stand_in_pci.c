// Preloaded into QEMU, which has no device with NVIDIA's ids. It adds types that are pci-testdev with other ids and
// another class. They have none of a card's registers, so NVIDIA's driver gives each of them up when it probes it.
#define _GNU_SOURCE
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

// Of QEMU's PCIDeviceClass (include/hw/pci/pci_device.h).
struct Ids {
  uint16_t vendor, device;
  uint8_t revision;
  uint16_t class_id;
};

// QEMU's TypeInfo (include/qom/object.h).
struct TypeInfo {
  const char *name, *parent;
  void* of_instances[7];
  void (*class_init)(void* type_class, void* data);
  void* class_base_init;
  void* class_data;
  void* interfaces;
};

// Null in the shell that starts QEMU.
extern void* type_register_static(const struct TypeInfo* info) __attribute__((weak));

// A class starts as a copy of its parent's, whose ids show where they lie.
static void set_ids(void* type_class, void* ids) {
  static const uint16_t kTestDevice[] = {0x1b36, 0x0005};
  void* place = memmem(type_class, 512, kTestDevice, sizeof kTestDevice);
  if (place == NULL) abort();
  memcpy(place, ids, sizeof(struct Ids));
}

__attribute__((constructor)) static void add_types(void) {
  enum { kNvidia = 0x10de, k3dController = 0x0302, kOtherBridge = 0x0680, kCount = 3 };
  static const char* const kNames[kCount] = {"gtx-1080", "rtx-3080", "nvswitch"};
  static struct Ids ids[kCount] = {
      {kNvidia, 0x1b80, 0, k3dController}, {kNvidia, 0x2206, 0, k3dController}, {kNvidia, 0x0001, 0, kOtherBridge}};
  static struct TypeInfo types[kCount];
  if (type_register_static == NULL) return;

  for (int i = 0; i < kCount; ++i) {
    types[i] =
        (struct TypeInfo){.name = kNames[i], .parent = "pci-testdev", .class_init = set_ids, .class_data = &ids[i]};
    type_register_static(&types[i]);
  }
}
