#include "gcs/placement/node_slots.h"

#include <fmt/core.h>

#include <algorithm>

namespace troupe::gcs {
namespace {

const std::string kGpu = "gpu";
constexpr std::int64_t kMostSlots = 1024;

}  // namespace

Result<void> check_request(const Resources& wanted) {
  for (const auto& [name, units] : wanted.all()) {
    if (units < 0)
      return Error(ErrorKind::invalid_argument,
                   fmt::format("resource {}: the amount must be >= 0, got {}", name, wanted.amount(name)));
  }
  std::int64_t gpu = wanted.units(kGpu);
  if (gpu > Resources::kOne && gpu % Resources::kOne != 0) {
    return Error(ErrorKind::invalid_argument,
                 fmt::format("resource gpu: the amount must be less than 1 or a whole number, got {}",
                             wanted.amount(kGpu)));
  }
  return {};
}

NodeSlots::NodeSlots(Resources total) : total_(std::move(total)) {
  for (auto [name, units] : std::vector(total_.all())) {
    if (units < 0) total_.set_units(name, 0);
  }
  std::int64_t count = std::min(total_.units(kGpu) / Resources::kOne, kMostSlots);
  total_.set_units(kGpu, count * Resources::kOne);
  slots_.resize(static_cast<std::size_t>(count));
  for (std::size_t i = 0; i < slots_.size(); ++i) slots_[i].number = static_cast<std::uint16_t>(i);
  free_ = total_;
}

NodeSlots::NodeSlots(Resources total, const GpuSlots& slots) : total_(std::move(total)), free_(total_) {
  std::int64_t size = std::min(total_.units(kGpu), Resources::kOne);
  for (std::uint16_t number : slots) slots_.push_back({number, false, 0, size});
}

bool NodeSlots::could_hold(const Resources& wanted) const { return total_.covers(wanted); }

bool NodeSlots::fits(const Resources& wanted) const {
  if (!free_.covers(wanted)) return false;
  std::int64_t gpu = wanted.units(kGpu);
  if (gpu == 0) return true;
  if (gpu < Resources::kOne) return slot_for_fraction(gpu) != nullptr;
  return static_cast<std::int64_t>(free_slots()) >= gpu / Resources::kOne;
}

std::size_t NodeSlots::free_slots() const {
  return static_cast<std::size_t>(std::count_if(slots_.begin(), slots_.end(), [](const Slot& slot) {
    return slot.used == 0 && slot.size == Resources::kOne && slot.is_in_service;
  }));
}

// The fullest shared slot that still has room, so that whole slots stay whole; else a free one.
const NodeSlots::Slot* NodeSlots::slot_for_fraction(std::int64_t units) const {
  const Slot* best = nullptr;
  for (const Slot& slot : slots_) {
    if (slot.whole || slot.used + units > slot.size || !slot.is_in_service) continue;
    if (best == nullptr || slot.used > best->used) best = &slot;
  }
  return best;
}

NodeSlots::Slot* NodeSlots::slot(std::uint16_t number) {
  if (number < slots_.size() && slots_[number].number == number) return &slots_[number];
  auto at =
      std::find_if(slots_.begin(), slots_.end(), [&](const Slot& slot) { return slot.number == number; });
  return at == slots_.end() ? nullptr : &*at;
}

GpuSlots NodeSlots::take(const Resources& wanted) {
  GpuSlots gpus;
  std::int64_t gpu = wanted.units(kGpu);
  if (gpu > 0 && gpu < Resources::kOne) {
    gpus.push_back(slot_for_fraction(gpu)->number);
  } else {
    for (const Slot& slot : slots_) {
      if (gpu <= 0) break;
      if (slot.used != 0 || !slot.is_in_service) continue;
      gpus.push_back(slot.number);
      gpu -= Resources::kOne;
    }
  }
  claim(wanted, gpus);
  return gpus;
}

bool NodeSlots::claim(const Resources& wanted, const GpuSlots& gpus) {
  if (!free_.covers(wanted)) return false;
  std::int64_t gpu = wanted.units(kGpu);
  bool whole = gpu >= Resources::kOne;
  std::size_t expected = whole ? static_cast<std::size_t>(gpu / Resources::kOne) : (gpu > 0 ? 1 : 0);
  if (gpus.size() != expected) return false;
  for (std::uint16_t number : gpus) {
    if (std::count(gpus.begin(), gpus.end(), number) != 1) return false;
    const Slot* one = slot(number);
    if (one == nullptr || !one->is_in_service) return false;
    if (whole ? one->used != 0 || one->size != Resources::kOne : (one->whole || one->used + gpu > one->size))
      return false;
  }
  for (std::uint16_t number : gpus) {
    Slot* one = slot(number);
    one->used += whole ? Resources::kOne : gpu;
    one->whole = whole;
  }
  free_.subtract(wanted);
  return true;
}

void NodeSlots::give_back(const Resources& wanted, const GpuSlots& gpus) {
  std::int64_t gpu = wanted.units(kGpu);
  free_.add(wanted);
  for (std::uint16_t number : gpus) {
    Slot* one = slot(number);
    one->used -= std::min(gpu, Resources::kOne);
    if (one->used == 0) one->whole = false;
    if (!one->is_in_service) free_.set_units(kGpu, free_.units(kGpu) - std::min(gpu, Resources::kOne));
  }
  pay();
}

bool NodeSlots::set_in_service(std::uint16_t gpu, bool is_in_service) {
  Slot* one = slot(gpu);
  if (one == nullptr || one->is_in_service == is_in_service) return false;
  one->is_in_service = is_in_service;
  std::int64_t sign = is_in_service ? 1 : -1;
  total_.set_units(kGpu, total_.units(kGpu) + sign * one->size);
  free_.set_units(kGpu, free_.units(kGpu) + sign * (one->size - one->used));
  return true;
}

std::int64_t NodeSlots::held_out_of_service() const {
  std::int64_t held = 0;
  for (const Slot& slot : slots_) held += slot.is_in_service ? 0 : slot.used;
  return held;
}

GpuSlots NodeSlots::free_gpus() const {
  GpuSlots gpus;
  for (const Slot& slot : slots_) {
    if (slot.used == 0 && slot.size == Resources::kOne && slot.is_in_service) gpus.push_back(slot.number);
  }
  return gpus;
}

void NodeSlots::pay() {
  std::int64_t free = free_.units("cpu"), paid = std::min(free, owed_cpu_);
  if (paid == 0) return;
  owed_cpu_ -= paid;
  free_.set_units("cpu", free - paid);
}

void NodeSlots::lend_cpu(std::int64_t units) {
  free_.set_units("cpu", free_.units("cpu") + units);
  pay();
}

void NodeSlots::take_cpu_back(std::int64_t units) {
  owed_cpu_ += units;
  pay();
}

std::string NodeSlots::check() const {
  for (const auto& [name, units] : free_.all()) {
    if (units < 0) return name + " is negative";
    if (units > total_.units(name)) return name + " is more than the node has";
  }
  std::int64_t used = 0;
  for (const Slot& slot : slots_) {
    if (slot.used < 0 || slot.used > slot.size) return "a gpu slot is overcommitted";
    if (slot.whole && slot.used != Resources::kOne) return "a whole gpu slot is shared";
    if (slot.is_in_service) used += slot.used;
  }
  if (total_.units(kGpu) - free_.units(kGpu) != used) return "gpu slots and the sum of gpu differ";
  return {};
}

}  // namespace troupe::gcs
