#include "tools/gpu_emulator/context.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <sstream>

#include "tools/gpu_emulator/machine.h"

namespace gpu_emulator {
namespace {

// CUDA Driver API, "Context Management": the current context is a property of the calling thread.
thread_local int thread_device = 0;
thread_local bool thread_has_context = false;

std::array<std::atomic<int>, kMaxGpus> xids_before_context;

// CUDA Programming Guide, "CUDA Environment Variables": entries are indices or UUID prefixes, and the list
// ends at the first invalid entry.
std::vector<int> read_visible_cards() {
  std::vector<int> allowed = allowed_cards();
  // The same page: the default of CUDA_DEVICE_ORDER is FASTEST_FIRST.
  const char* order = std::getenv("CUDA_DEVICE_ORDER");
  if (setting("FASTEST_LAST", 0) != 0 && (order == nullptr || std::string(order) != "PCI_BUS_ID"))
    std::ranges::reverse(allowed);
  const char* list = std::getenv("CUDA_VISIBLE_DEVICES");
  if (list == nullptr) return allowed;
  std::vector<int> cards;
  std::istringstream input(list);
  for (std::string entry; std::getline(input, entry, ',');) {
    std::size_t position = 0;
    for (; position < allowed.size(); ++position) {
      bool is_uuid = entry.starts_with("GPU-") && uuid_text(allowed[position]).starts_with(entry);
      if (is_uuid || entry == std::to_string(position)) break;
    }
    if (position == allowed.size()) break;
    cards.push_back(allowed[position]);
  }
  return cards;
}

}  // namespace

const std::vector<int>& visible_cards() {
  static const auto* cards = new std::vector<int>(read_visible_cards());
  return *cards;
}

int card_of(int device) { return visible_cards().at(static_cast<std::size_t>(device)); }
bool is_device(int device) {
  return device >= 0 && static_cast<std::size_t>(device) < visible_cards().size();
}

// CUDA Programming Guide, "Unified Memory Programming": a process that uses CUDA must call exec() after
// fork().
cudaError_t initialize() {
  static const pid_t initialized_in = ::getpid();
  if (initialized_in != ::getpid()) return cudaErrorInitializationError;
  return visible_cards().empty() ? cudaErrorNoDevice : cudaSuccess;
}

// driver_types.h, cudaErrorLaunchFailure: any further CUDA work returns the same error. NVIDIA's "Xid
// Errors": Xid 48 is an uncorrectable ECC error.
cudaError_t device_status(int device) {
  int card = card_of(device);
  CardState& state = card_state(card);
  if (state.is_lost != 0) return cudaErrorLaunchFailure;
  bool has_context = own_usage().contexts[static_cast<std::size_t>(card)] != 0;
  if (!has_context || state.xid_count == xids_before_context[static_cast<std::size_t>(card)])
    return cudaSuccess;
  constexpr int kDoubleBitEccXid = 48;
  return state.last_xid == kDoubleBitEccXid ? cudaErrorECCUncorrectable : cudaErrorLaunchFailure;
}

int current_device() { return thread_device; }
bool has_current_context() { return thread_has_context; }

// CUDA Runtime API, "Interactions with the CUDA Driver API": the runtime makes the device's primary context
// current in cudaSetDevice and in the first call that needs a context.
cudaError_t make_current(int device) {
  if (cudaError_t error = initialize(); error != cudaSuccess) return error;
  if (!is_device(device)) return cudaErrorInvalidDevice;
  auto card = static_cast<std::size_t>(card_of(device));
  if (own_usage().contexts[card] == 0) {
    xids_before_context[card] = card_state(card_of(device)).xid_count.load();
    own_usage().contexts[card] = kContextBytes;
  }
  thread_device = device;
  thread_has_context = true;
  return device_status(device);
}

}  // namespace gpu_emulator
