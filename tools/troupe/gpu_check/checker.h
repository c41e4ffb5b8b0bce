// The actor of `troupe gpu-check`. There is one for each GPU. Methods throw std::runtime_error for a wrong
// result.
#pragma once

#include <troupe/troupe.h>

#include <string>
#include <vector>

namespace troupe::gpu_check {

struct Bandwidth {
  std::string operation;
  std::int64_t bytes = 0;
  double seconds = 0;
  double bus_factor = 1;
};

struct CopyRates {
  double to_device = 0, to_host = 0;  // In bytes per second.
};

class Checker {
 public:
  CopyRates check_copies(std::int64_t timed_bytes);
  void check_kernel();

  // Both return the rank.
  int join(Group group);
  int reform();
  void leave();

  void check_collectives();
  void check_subgroups();
  std::vector<Bandwidth> measure(std::int64_t bytes);
  // Runs the operations that the seed selects until one fails, and returns its error. The victim kills itself
  // after it has launched some of them.
  std::string run_until_failure(unsigned seed, int victim);

  // All ranks agree on an all-reduce, but the victim's stream never reaches it. The others return when their
  // kernels have been launched.
  void launch_stalled(int victim);
  // Waits until that kernel has ended, and returns the operation's error.
  std::string finish_stalled();
  void die();

  // Sends a tensor to another actor, and checks the tensor that it returns.
  void exchange_with(const Handle<Checker>& other, std::int64_t count);
  Tensor echo(Tensor tensor) { return tensor; }
  std::uint64_t free_memory() { return device_use(Device::cuda(0)).free; }

 private:
  Group group_;
  Tensor stalled_tensor_;
  Future<void> stalled_;
};

// Element i is `first + i % 7`.
Tensor pattern(std::int64_t count, float first);
// Element i must be `first + step * (i % 7)`.
void expect_pattern(const Tensor& tensor, float first, float step, const std::string& operation);
// Waits for a call that kills its actor.
void wait_for_death(Future<void> call);

}  // namespace troupe::gpu_check

template <>
inline constexpr auto troupe::actor<troupe::gpu_check::Checker> =
    troupe::describe<troupe::gpu_check::Checker>("gpu_check.Checker")
        .methods<&troupe::gpu_check::Checker::join, &troupe::gpu_check::Checker::reform,
                 &troupe::gpu_check::Checker::leave, &troupe::gpu_check::Checker::check_collectives,
                 &troupe::gpu_check::Checker::check_subgroups, &troupe::gpu_check::Checker::measure,
                 &troupe::gpu_check::Checker::run_until_failure, &troupe::gpu_check::Checker::exchange_with,
                 &troupe::gpu_check::Checker::echo, &troupe::gpu_check::Checker::free_memory,
                 &troupe::gpu_check::Checker::check_copies, &troupe::gpu_check::Checker::check_kernel,
                 &troupe::gpu_check::Checker::launch_stalled, &troupe::gpu_check::Checker::finish_stalled,
                 &troupe::gpu_check::Checker::die>();
