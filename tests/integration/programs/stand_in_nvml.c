// A stand-in for NVIDIA's libnvidia-ml.so.1, for lib/rig.sh. The state of each card is in the files of
// ../nvml/ADDRESS/ beside this library's directory. The file `lost` makes the card fall off the bus, and `hang` makes
// its calls wait. It shows what the agent asks and sets, and nothing about a real driver.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { kOk = 0, kNotSupported = 3, kNotFound = 6, kTimeout = 10, kLost = 15 };

static char directory[1024];  // of the one card that a process opens

static const char* path_of(const char* name) {
  static char path[1200];
  snprintf(path, sizeof path, "%s/%s", directory, name);
  return path;
}

static int get_text(const char* name, char* text, unsigned size) {
  while (access(path_of("hang"), F_OK) == 0) usleep(100000);
  if (access(path_of("lost"), F_OK) == 0) return kLost;
  FILE* file = fopen(path_of(name), "r");
  if (file == NULL) return kNotSupported;
  if (fgets(text, (int)size, file) == NULL) text[0] = 0;
  text[strcspn(text, "\n")] = 0;
  fclose(file);
  return kOk;
}

static int get(const char* name, int* value) {
  char text[32];
  const int code = get_text(name, text, sizeof text);
  // sscanf and strtol would need glibc 2.38, and Debian 12 loads this too.
  if (code == kOk && text[0]) *value = atoi(text);
  return code;
}

// The file `lost_at_set` makes the card fall off the bus between a sample and the next setting.
static int set(const char* name, int value) {
  if (unlink(path_of("lost_at_set")) == 0) close(creat(path_of("lost"), 0644));
  if (access(path_of("lost"), F_OK) == 0) return kLost;
  FILE* file = fopen(path_of(name), "w");
  fprintf(file, "%d\n", value);
  fclose(file);
  return kOk;
}

static int pair(int* low, int low_value, int* high, int high_value) {
  *low = low_value;
  *high = high_value;
  return kOk;
}

int nvmlInitWithFlags(unsigned flags) { return kOk; }
int nvmlSystemGetDriverVersion(char* text, unsigned size) { return get_text("driver", text, size); }
int nvmlSystemGetCudaDriverVersion(int* version) { return get("cuda", version); }
int nvmlDeviceGetBrand(void* card, int* brand) { return get("brand", brand); }
int nvmlDeviceGetCudaComputeCapability(void* card, int* major, int* minor) { return pair(major, 8, minor, 6); }

int nvmlDeviceGetHandleByPciBusId_v2(const char* address, void** card) {
  Dl_info self;
  dladdr((void*)nvmlInitWithFlags, &self);
  const int length = (int)(strrchr(self.dli_fname, '/') - self.dli_fname);
  snprintf(directory, sizeof directory, "%.*s/../nvml/%s", length, self.dli_fname, address);
  *card = directory;
  return access(path_of("lost"), F_OK) == 0 ? kLost : access(directory, F_OK) == 0 ? kOk : kNotFound;
}

int nvmlDeviceGetMemoryInfo(void* card, unsigned long long* memory) {
  int mib = 0;
  const int code = get("memory_mib", &mib);
  memory[0] = (unsigned long long)mib << 20;
  memory[2] = 512ULL << 20;
  memory[1] = memory[0] - memory[2];
  return code;
}

int nvmlDeviceGetBAR1MemoryInfo(void* card, unsigned long long* memory) { return (memory[0] = 256ULL << 20) == 0; }
int nvmlDeviceGetUUID(void* card, char* text, unsigned size) { return get_text("uuid", text, size); }
int nvmlDeviceGetName(void* card, char* text, unsigned size) { return get_text("name", text, size); }
int nvmlDeviceGetMinorNumber(void* card, int* minor) { return get("minor", minor); }
int nvmlDeviceGetMaxClockInfo(void* card, int type, int* mhz) { return (*mhz = type == 0 ? 2100 : 9501) == 0; }
int nvmlDeviceGetMaxPcieLinkGeneration(void* card, int* generation) { return (*generation = 4) == 0; }
int nvmlDeviceGetMaxPcieLinkWidth(void* card, int* lanes) { return (*lanes = 16) == 0; }
int nvmlDeviceGetDisplayMode(void* card, int* mode) { return *mode = 0; }
int nvmlDeviceGetPersistenceMode(void* card, int* mode) { return *mode = 0; }
int nvmlDeviceGetTemperature(void* card, int sensor, int* celsius) { return get("celsius", celsius); }
int nvmlDeviceGetPowerUsage(void* card, int* milliwatts) { return (*milliwatts = 187000) == 0; }
int nvmlDeviceGetUtilizationRates(void* card, int* rates) { return pair(rates, 98, rates + 1, 40); }

int nvmlDeviceGetPowerManagementDefaultLimit(void* card, int* milliwatts) { return (*milliwatts = 320000) == 0; }
int nvmlDeviceGetPowerManagementLimitConstraints(void* card, int* low, int* high) {
  return pair(low, 100000, high, 370000);
}
int nvmlDeviceGetPowerManagementLimit(void* card, int* milliwatts) { return get("limit", milliwatts); }
int nvmlDeviceSetPowerManagementLimit(void* card, int milliwatts) { return set("limit", milliwatts); }

int nvmlDeviceGetMinMaxClockOfPState(void* card, int type, int state, int* low, int* high) {
  return pair(low, 210, high, 420);
}
int nvmlDeviceSetGpuLockedClocks(void* card, int low, int high) { return set("core", high); }
int nvmlDeviceResetGpuLockedClocks(void* card) { return set("core", 0); }
int nvmlDeviceSetMemoryLockedClocks(void* card, int low, int high) { return kNotSupported; }
int nvmlDeviceGetMemClkMinMaxVfOffset(void* card, int* low, int* high) { return pair(low, -2000, high, 6000); }
int nvmlDeviceGetMemClkVfOffset(void* card, int* mhz) { return get("memory_offset", mhz); }
// More than 2,500 MHz is too much for this card.
int nvmlDeviceSetMemClkVfOffset(void* card, int mhz) {
  return set("memory_offset", mhz) || (mhz > 2500 && set("xid", 62));
}

int nvmlDeviceGetNumFans(void* card, int* count) { return (*count = 2) == 0; }
int nvmlDeviceGetMinMaxFanSpeed(void* card, int* low, int* high) { return pair(low, 30, high, 100); }
int nvmlDeviceGetFanSpeed(void* card, int* percent) { return get("fan0", percent); }
int nvmlDeviceGetFanControlPolicy_v2(void* card, int fan, int* manual) { return get("manual0", manual); }
int nvmlDeviceSetFanSpeed_v2(void* card, int fan, int percent) {
  return set(fan == 0 ? "fan0" : "fan1", percent) || set(fan == 0 ? "manual0" : "manual1", 1);
}
int nvmlDeviceSetDefaultFanSpeed_v2(void* card, int fan) { return set(fan == 0 ? "manual0" : "manual1", 0); }

int nvmlEventSetCreate(void** events) { return (*events = directory) == NULL; }
int nvmlDeviceRegisterEvents(void* card, unsigned long long types, void* events) { return kOk; }
int nvmlEventSetWait_v2(void* events, unsigned long long* event, unsigned milliseconds) {
  int xid = 0;
  if (get("xid", &xid) != kOk || xid == 0) return kTimeout;
  unlink(path_of("xid"));
  event[2] = (unsigned long long)xid;
  return kOk;
}
