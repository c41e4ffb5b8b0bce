// gpu_cases SCENARIO
#include <cstdio>
#include <stdexcept>

#include "tests/gpu/cases/cases.h"
#include "tests/gpu/emulated.h"

namespace {
thread_local void* torch_current_stream = nullptr;
}

// Stands in for libtorch_cuda, which cannot run on the emulator.
extern "C" std::int32_t aoti_torch_get_current_cuda_stream(std::int32_t, void** stream) {
  *stream = torch_current_stream;
  return 0;
}

namespace gpu_cases {

void expect(bool condition, const std::string& text) {
  if (!condition) throw std::runtime_error("expected: " + text);
}

troupe::Tensor gpu_tensor(std::int64_t count, float value, int device) {
  auto values = troupe::Tensor::from(std::vector<float>(static_cast<std::size_t>(count), value));
  return troupe::to_device(values, troupe::Device::cuda(device));
}

float last_element(const troupe::Tensor& tensor) { return troupe::to_cpu(tensor).span<float>().back(); }

void produce_and_use(const troupe::Tensor& tensor, float value, Producer producer,
                     const std::function<void()>& use) {
  void* stream = nullptr;
  if (producer != Producer::default_stream)
    stream = troupe::test::emulator().create_stream(tensor.device().index);
  std::optional<troupe::CudaStreamGuard> guard;
  if (producer == Producer::guarded_stream) guard.emplace(tensor.device(), stream);
  if (producer == Producer::torch_stream) torch_current_stream = stream;
  troupe::test::launch_fill(tensor, value, stream);
  use();
  torch_current_stream = nullptr;
}

}  // namespace gpu_cases

int main(int argc, char** argv) {
  try {
    troupe::Runtime runtime(argc, argv, troupe::classes<gpu_cases::GpuActor>);
    gpu_cases::Scenarios scenarios = gpu_cases::call_scenarios();
    scenarios.insert(gpu_cases::group_scenarios().begin(), gpu_cases::group_scenarios().end());
    scenarios.at(argc > 1 ? argv[1] : "")();
    std::puts("gpu_cases: ok");
    return 0;
  } catch (const std::exception& error) {
    std::printf("gpu_cases: %s\n", error.what());
    return 1;
  }
}
