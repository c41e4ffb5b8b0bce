#include "tools/gpu_emulator/machine.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <mutex>
#include <sstream>
#include <utility>

namespace gpu_emulator {
namespace {

// All zeros is its initial state.
struct SharedState {
  std::array<CardState, kMaxGpus> cards;
  std::array<ProcessUsage, 256> processes;
};

[[noreturn]] void give_up(const std::string& text) {
  std::fprintf(stderr, "GPU emulator: %s\n", text.c_str());
  std::abort();
}

SharedState* map_shared_state() {
  const char* directory = std::getenv("TROUPE_EMULATOR_DIRECTORY");
  int fd = directory == nullptr ? ::memfd_create("gpu-emulator-state", MFD_CLOEXEC)
                                : ::open((directory + ("/host-" + std::to_string(host_id()))).c_str(),
                                         O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0 || ::ftruncate(fd, sizeof(SharedState)) != 0)
    give_up("cannot write to TROUPE_EMULATOR_DIRECTORY");
  void* memory = ::mmap(nullptr, sizeof(SharedState), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  ::close(fd);
  if (memory == MAP_FAILED) give_up("cannot map the shared state");
  return static_cast<SharedState*>(memory);
}

SharedState& shared_state() {
  static SharedState* state = map_shared_state();
  return *state;
}

// A slot that is being claimed has the process ID -1.
bool is_alive(pid_t pid) { return pid < 0 || (pid > 0 && (::kill(pid, 0) == 0 || errno != ESRCH)); }

ProcessUsage* claim_usage() {
  for (ProcessUsage& usage : shared_state().processes) {
    pid_t owner = usage.pid;
    if (is_alive(owner) || !usage.pid.compare_exchange_strong(owner, -1)) continue;
    for (auto& bytes : usage.allocated) bytes = 0;
    for (auto& bytes : usage.contexts) bytes = 0;
    usage.pid = ::getpid();
    return &usage;
  }
  give_up("too many processes use GPUs");
}

struct Violations {
  std::mutex mutex;
  bool are_collected = false;
  std::vector<std::string> texts;
};

Violations& violations() {
  static auto* all = new Violations;
  return *all;
}

}  // namespace

std::int64_t setting(const char* name, std::int64_t otherwise) {
  const char* value = std::getenv((std::string("TROUPE_EMULATOR_") + name).c_str());
  return value != nullptr ? std::strtoll(value, nullptr, 10) : otherwise;
}

std::uint64_t host_id() {
  struct stat status{};
  return ::stat("/proc/self/ns/net", &status) == 0 ? status.st_ino : 0;
}

// CUDA and NVML list the GPUs once in each process.
static int cards_at_start() {
  const char* directory = std::getenv("TROUPE_EMULATOR_DIRECTORY");
  const char* variable = std::getenv("CUDA_VISIBLE_DEVICES");
  std::string own = variable != nullptr ? variable : "";
  if (setting("LATE_GPUS", 0) == 0 || directory == nullptr || own.size() != 1) return kMaxGpus;
  static const bool is_first = ::mkdir((std::string(directory) + "/started_" + own).c_str(), 0700) == 0;
  return is_first ? std::stoi(own) + 1 : kMaxGpus;
}

std::vector<int> allowed_cards() {
  int count = static_cast<int>(std::clamp<std::int64_t>(setting("GPUS", 1), 0, cards_at_start()));
  const char* allowed = std::getenv("TROUPE_EMULATOR_ALLOWED");
  std::vector<int> cards;
  for (int card = 0; card < count; ++card) {
    std::string entry = "," + std::to_string(card) + ",";
    if (allowed == nullptr || ("," + std::string(allowed) + ",").find(entry) != std::string::npos)
      cards.push_back(card);
  }
  return cards;
}

std::array<unsigned char, 16> uuid_bytes(int card) {
  std::mt19937_64 random(host_id() * 16 + static_cast<std::uint64_t>(card));
  std::array<unsigned char, 16> bytes{};
  for (unsigned char& byte : bytes) byte = static_cast<unsigned char>(random());
  return bytes;
}

std::string uuid_text(int card) {
  constexpr const char* kDigits = "0123456789abcdef";
  std::string text = "GPU";
  int position = 0;
  for (unsigned char byte : uuid_bytes(card)) {
    if (position == 0 || (position >= 4 && position <= 10 && position % 2 == 0)) text += '-';
    text += {kDigits[byte >> 4], kDigits[byte & 15]};
    ++position;
  }
  return text;
}

std::atomic<std::uint64_t>& memory_per_gpu() {
  static std::atomic<std::uint64_t> bytes(static_cast<std::uint64_t>(setting("MEMORY", 1 << 30)));
  return bytes;
}

std::atomic<std::int64_t>& network_delay_ms() {
  static std::atomic<std::int64_t> delay(setting("NETWORK_DELAY_MS", 0));
  return delay;
}

CardState& card_state(int card) { return shared_state().cards.at(static_cast<std::size_t>(card)); }

ProcessUsage& own_usage() {
  static ProcessUsage* usage = claim_usage();
  return *usage;
}

std::uint64_t memory_in_use(int card, bool with_contexts) {
  auto index = static_cast<std::size_t>(card);
  std::uint64_t total = 0;
  for (ProcessUsage& usage : shared_state().processes) {
    pid_t pid = usage.pid;
    if (pid > 0 && is_alive(pid))
      total += usage.allocated[index] + (with_contexts ? usage.contexts[index].load() : 0);
  }
  return total;
}

BasicCounters<std::atomic<std::int64_t>>& counters() {
  static BasicCounters<std::atomic<std::int64_t>> all;
  return all;
}

std::atomic<int>& failures_left(Call call) {
  static std::array<std::atomic<int>, kFailingCalls> left;
  return left[static_cast<std::size_t>(call)];
}

bool should_fail(Call call) {
  int left = failures_left(call);
  while (left > 0 && !failures_left(call).compare_exchange_weak(left, left - 1)) {
  }
  return left > 0;
}

void report_violation(const std::string& text) {
  std::lock_guard lock(violations().mutex);
  if (violations().are_collected) return violations().texts.push_back(text);
  if (const char* directory = std::getenv("TROUPE_EMULATOR_DIRECTORY"))
    std::ofstream(std::string(directory) + "/violations", std::ios::app) << text << '\n';
  give_up("violation: " + text);
}

void collect_violations() {
  std::lock_guard lock(violations().mutex);
  violations().are_collected = true;
}

std::vector<std::string> take_violations() {
  std::lock_guard lock(violations().mutex);
  return std::exchange(violations().texts, {});
}

Jitter::Jitter(std::uint64_t stream)
    : random_(static_cast<std::uint64_t>(setting("SEED", 1)) * 1'000'003 + stream),
      longest_us_(static_cast<std::uint64_t>(setting("PAUSE_US", 200))) {}

std::chrono::microseconds Jitter::pause() {
  if (longest_us_ == 0 || random_() % 4 != 0) return {};
  return std::chrono::microseconds(random_() % longest_us_);
}

}  // namespace gpu_emulator
