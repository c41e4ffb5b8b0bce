#include "tests/unit/runtime/group/any_device.h"

#include "tests/gpu/emulated.h"

namespace troupe::test {

bool tests_run_on_gpus() {
  static const bool on_gpus = std::getenv("TROUPE_TEST_ON_GPU") != nullptr;
  return on_gpus;
}

Device test_device(int rank) {
  if (!tests_run_on_gpus()) return Device::cpu();
  if (load_emulator() == nullptr) throw std::runtime_error("the GPU emulator is not built");
  return Device::cuda(std::max(rank, 0));
}

Tensor Rank::on_device(const Tensor& tensor) const {
  Device device = communicator_.device();
  if (device.is_cpu() || !tensor.defined() || !tensor.device().is_cpu()) return tensor;
  return Tensor::over(emulator().as_device_pointer(device.index, tensor.data()), tensor.dtype(),
                      tensor.shape(), tensor.strides(), device, std::make_shared<Tensor>(tensor));
}

Operation Rank::on_device(Operation operation) const {
  operation.in = on_device(operation.in);
  operation.out = on_device(operation.out);
  return operation;
}

}  // namespace troupe::test
