#include "tools/troupe/gpu_check/sharing.h"

#include <csignal>
#include <cstring>
#include <map>
#include <stdexcept>

#include "actors/support/checked.h"
#include "core/base/clock.h"
#include "runtime/device/tensor_copies.h"
#include "tools/troupe/gpu_check/checker.h"

namespace troupe::gpu_check {
namespace {

constexpr std::int64_t kSharedElements = 1 << 20;
constexpr float kExported = 5, kOverwritten = 9;

Devices& own_devices() { return *checked(Devices::get()); }

Result<void*> open_memory(const Sharer::Memory& memory) {
  DeviceDriver::Handle handle{};
  std::memcpy(handle.data(), memory.handle.data(), std::min(handle.size(), memory.handle.size()));
  return own_devices().driver().open(0, handle);
}

}  // namespace

std::string Sharer::gpu_identity() { return checked(own_devices().driver().identity(0)); }

void Sharer::check_share() {
  std::uint64_t share = device_use(Device::cuda(0)).share;
  try {
    empty_on(Device::cuda(0), DType::u8, {static_cast<std::int64_t>(share) + 1});
  } catch (const DeviceMemoryExceeded&) {
    return;
  }
  throw std::runtime_error("an allocation beyond the actor's share of " + std::to_string(share) +
                           " bytes has succeeded");
}

Sharer::Memory Sharer::export_memory() {
  tensor_ = pattern(kSharedElements, kExported);
  DeviceDriver::Exported exported = checked(own_devices().driver().export_memory(0, tensor_.data()));
  Memory memory{std::vector<std::uint8_t>(exported.handle.size()), exported.offset};
  std::memcpy(memory.handle.data(), exported.handle.data(), exported.handle.size());
  return memory;
}

void Sharer::open_and_overwrite(const Memory& memory) {
  mapping_ = checked(open_memory(memory));
  tensor_ = Tensor::over(static_cast<std::byte*>(mapping_) + memory.offset, DType::f32, {kSharedElements},
                         {1}, Device::cuda(0), nullptr);
  expect_pattern(tensor_, kExported, 1, "the memory of another process");
  Tensor values = to_cpu(pattern(kSharedElements, kOverwritten));
  checked(copy_in(own_devices(), tensor_, static_cast<std::byte*>(values.data()),
                  steady_ns() + Devices::kPatienceNs));
}

void Sharer::expect_overwritten() { expect_pattern(tensor_, kOverwritten, 1, "a write of another process"); }

std::string Sharer::use_after_exit(const Memory& memory) {
  auto read = copy_to_cpu(own_devices(), tensor_, steady_ns() + Devices::kPatienceNs);
  own_devices().driver().close(0, mapping_);
  auto opened = open_memory(memory);
  if (opened) own_devices().driver().close(0, *opened);
  return std::string(read ? "can" : "cannot") + " be read, and " + (opened ? "can" : "cannot") +
         " be opened again";
}

void Sharer::die() { std::raise(SIGKILL); }

std::string check_sharing(const std::string& node) {
  std::map<std::string, Handle<Sharer>> by_gpu;
  for (;;) {  // Two actors share a GPU at the latest when each free GPU has one.
    auto importer = spawn<Sharer>(ActorOptions().gpus(0.5).node(node).on_failure([](const ActorFailure&) {}));
    auto [entry, is_first] = by_gpu.emplace(importer.call<&Sharer::gpu_identity>().get(), importer);
    if (is_first) continue;
    Handle<Sharer> exporter = entry->second;
    by_gpu.erase(entry);
    exporter.call<&Sharer::check_share>().get();
    Sharer::Memory memory = exporter.call<&Sharer::export_memory>().get();
    importer.call<&Sharer::open_and_overwrite>(memory).get();
    exporter.call<&Sharer::expect_overwritten>().get();
    wait_for_death(exporter.call<&Sharer::die>());
    std::string outcome = importer.call<&Sharer::use_after_exit>(memory).get();
    importer.kill().get();
    for (const auto& [gpu, sharer] : by_gpu) sharer.kill().get();
    return outcome;
  }
}

}  // namespace troupe::gpu_check
