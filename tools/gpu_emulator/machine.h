// The emulated host: its settings, its GPUs, and the state that its processes share. Thread-safe.
#pragma once

#include <sys/types.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "tools/gpu_emulator/control.h"

namespace gpu_emulator {

inline constexpr int kMaxGpus = 15;
inline constexpr std::uint64_t kContextBytes = 64 << 10;

// Returns TROUPE_EMULATOR_<name>.
std::int64_t setting(const char* name, std::int64_t otherwise);

// The inode of the network namespace.
std::uint64_t host_id();

// A "card" is a physical GPU of the host. A "device" is CUDA's number for a card in one process.
std::vector<int> allowed_cards();
std::array<unsigned char, 16> uuid_bytes(int card);
std::string uuid_text(int card);
std::atomic<std::uint64_t>& memory_per_gpu();
std::atomic<std::int64_t>& network_delay_ms();

struct CardState {
  std::atomic<int> is_lost, hangs, xid_count, last_xid, ecc_errors;
};
CardState& card_state(int card);

struct ProcessUsage {
  std::atomic<pid_t> pid;
  std::array<std::atomic<std::uint64_t>, kMaxGpus> allocated, contexts;
};
ProcessUsage& own_usage();
std::uint64_t memory_in_use(int card, bool with_contexts);

BasicCounters<std::atomic<std::int64_t>>& counters();
std::atomic<int>& failures_left(Call call);
bool should_fail(Call call);

void report_violation(const std::string& text);
void collect_violations();
std::vector<std::string> take_violations();

// Random choices that depend only on the seed and on `stream`. Not thread-safe.
class Jitter {
 public:
  explicit Jitter(std::uint64_t stream);
  bool coin() { return random_() % 2 == 0; }
  // Zero three times out of four.
  std::chrono::microseconds pause();

 private:
  std::mt19937_64 random_;
  const std::uint64_t longest_us_;
};

}  // namespace gpu_emulator
