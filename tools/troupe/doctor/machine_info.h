// The information that `troupe doctor` gathers on a machine for its checks.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "runtime/device/torch_installation.h"
#include "runtime/group/gpu_inventory.h"

namespace troupe::tools {

struct NetworkAddress {
  std::string interface, address;
  bool is_loopback = false;
};

struct MachineInfo {
  GpuInventory gpu;
  bool has_gpu_support = true;  // Of this build.
  int driver_cuda_version = 0;
  TorchInstallation torch;
  std::string torch_load_error;
  std::string torch_nccl;  // The path of the NCCL that PyTorch needs, if Troupe loads another copy.
  bool has_gpu_device_files = false;
  bool has_mig = false;
  bool has_infiniband = false;
  std::uint64_t shm_free = 0;  // In bytes.
  std::uint64_t max_open_files = 0, max_locked_memory = 0;
  std::vector<NetworkAddress> addresses;  // Only interfaces that are up.
  std::string nccl_interfaces;            // NCCL_SOCKET_IFNAME

  // Only for the nodes of a cluster.
  std::string node_host, node_interface, machine_id;
  int offered_gpus = 0;
};

// Thread-safe.
MachineInfo gather_machine_info();

}  // namespace troupe::tools
