// What one node, or one bundle of a gang, has and what is taken of it. Pure.
//
// Amounts are exact. GPUs are slots with identity: a request below one shares a slot with other fractions
// only, a whole request takes whole free slots, so the two never meet on one GPU.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/base/error.h"
#include "core/base/resources.h"

namespace troupe::gcs {

using GpuSlots = std::vector<std::uint16_t>;

// Refuses requests no accounting can hold: negative amounts, 1.5 GPUs.
Result<void> check_request(const Resources& wanted);

class NodeSlots {
 public:
  explicit NodeSlots(Resources total);
  // A part of a node: these of its slots, or a part of one.
  NodeSlots(Resources total, const GpuSlots& slots);

  bool could_hold(const Resources& wanted) const;             // if nothing else ran here
  bool fits(const Resources& wanted) const;                   // now
  GpuSlots take(const Resources& wanted);                     // precondition: fits(wanted)
  bool claim(const Resources& wanted, const GpuSlots& gpus);  // exactly these slots; false: not free
  void give_back(const Resources& wanted, const GpuSlots& gpus);
  // CPUs whose holder does not need them for a while. Taken back they may be missing: then those that others
  // give back go there first.
  void lend_cpu(std::int64_t units);
  void take_cpu_back(std::int64_t units);
  std::int64_t owed_cpu() const { return owed_cpu_; }
  // A GPU that is out of service counts neither as total nor as free, and its holders may still give it back.
  // Returns whether anything has changed.
  bool set_in_service(std::uint16_t gpu, bool is_in_service);
  std::int64_t held_out_of_service() const;  // Returns the units of such GPUs that are still held.
  GpuSlots free_gpus() const;                // Returns the slots that a request for whole GPUs can take.

  const Resources& total() const { return total_; }
  const Resources& free() const { return free_; }
  std::string check() const;  // empty, or which invariant is broken

 private:
  struct Slot {
    std::uint16_t number = 0;  // on the node
    bool whole = false;
    std::int64_t used = 0;
    std::int64_t size = Resources::kOne;
    bool is_in_service = true;
  };
  const Slot* slot_for_fraction(std::int64_t units) const;  // none: null
  Slot* slot(std::uint16_t number);
  std::size_t free_slots() const;
  void pay();

  Resources total_;
  Resources free_;
  std::int64_t owed_cpu_ = 0;
  std::vector<Slot> slots_;
};

}  // namespace troupe::gcs
