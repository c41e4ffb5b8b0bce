// Checks two actors that share a GPU: the limit of each one's memory, and CUDA IPC between them.
#pragma once

#include <troupe/troupe.h>

#include <cstdint>
#include <string>
#include <vector>

namespace troupe::gpu_check {

// It has half of a GPU. Methods throw std::runtime_error for a wrong result.
class Sharer {
 public:
  struct Memory {
    std::vector<std::uint8_t> handle;
    std::uint64_t offset = 0;
  };

  std::string gpu_identity();
  void check_share();
  Memory export_memory();
  // Checks the exporter's values, and overwrites them.
  void open_and_overwrite(const Memory& memory);
  void expect_overwritten();
  // Describes what reading and opening the memory do now.
  std::string use_after_exit(const Memory& memory);
  void die();

 private:
  Tensor tensor_;
  void* mapping_ = nullptr;
};

// The node must have a free GPU. Returns what happened to the memory of a killed exporter, which CUDA leaves
// undefined.
std::string check_sharing(const std::string& node);

}  // namespace troupe::gpu_check

template <>
inline constexpr auto troupe::actor<troupe::gpu_check::Sharer> =
    troupe::describe<troupe::gpu_check::Sharer>("gpu_check.Sharer")
        .methods<&troupe::gpu_check::Sharer::gpu_identity, &troupe::gpu_check::Sharer::check_share,
                 &troupe::gpu_check::Sharer::export_memory, &troupe::gpu_check::Sharer::open_and_overwrite,
                 &troupe::gpu_check::Sharer::expect_overwritten, &troupe::gpu_check::Sharer::use_after_exit,
                 &troupe::gpu_check::Sharer::die>();
