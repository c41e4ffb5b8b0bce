// The actor of tools/gpu-check. There is one for each GPU. Methods throw std::runtime_error for a wrong
// result.
#pragma once

#include <troupe/troupe.h>

#include <string>
#include <vector>

namespace gpu_check {

struct Bandwidth {
  std::string operation;
  std::int64_t bytes = 0;
  double seconds = 0;
  double bus_factor = 1;
};

class Checker {
 public:
  // Both return the rank.
  int join(troupe::Group group);
  int reform();
  void leave();

  void check_collectives();
  void check_subgroups();
  std::vector<Bandwidth> measure(std::int64_t bytes);
  // Runs the operations that the seed selects until one fails, and returns its error. The victim kills itself
  // after it has launched some of them.
  std::string run_until_failure(unsigned seed, int victim);

  // Sends a tensor to another actor, and checks the tensor that it returns.
  void exchange_with(const troupe::Handle<Checker>& other, std::int64_t count);
  troupe::Tensor echo(troupe::Tensor tensor) { return tensor; }
  std::uint64_t free_memory() { return troupe::device_use(troupe::Device::cuda(0)).free; }

 private:
  troupe::Group group_;
};

// Element i is `first + i % 7`.
troupe::Tensor pattern(std::int64_t count, float first);
// Element i must be `first + step * (i % 7)`.
void expect_pattern(const troupe::Tensor& tensor, float first, float step, const std::string& operation);

}  // namespace gpu_check

template <>
inline constexpr auto troupe::actor<gpu_check::Checker> =
    troupe::describe<gpu_check::Checker>("gpu_check.Checker")
        .methods<&gpu_check::Checker::join, &gpu_check::Checker::reform, &gpu_check::Checker::leave,
                 &gpu_check::Checker::check_collectives, &gpu_check::Checker::check_subgroups,
                 &gpu_check::Checker::measure, &gpu_check::Checker::run_until_failure,
                 &gpu_check::Checker::exchange_with, &gpu_check::Checker::echo,
                 &gpu_check::Checker::free_memory>();
