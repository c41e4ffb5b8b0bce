// Scenarios with real actors on the GPU emulator. tests/gpu/cluster_test.py runs each with its own settings.
#pragma once

#include <troupe/troupe.h>

#include <map>
#include <string>
#include <vector>

namespace gpu_cases {

// A scenario throws std::runtime_error if it fails.
using Scenarios = std::map<std::string, void (*)()>;
const Scenarios& call_scenarios();
const Scenarios& group_scenarios();

// The function that each rank of a group scenario runs.
using RankBodies = std::map<std::string, void (*)(troupe::Group& group)>;
const RankBodies& rank_bodies();

// The streams on which a tensor can be produced.
enum class Producer { default_stream, guarded_stream, torch_stream };

// A tensor with at least this many elements can be shared.
inline constexpr std::int64_t kShareable = 1 << 18;

void expect(bool condition, const std::string& text);
troupe::Tensor gpu_tensor(std::int64_t count, float value, int device = 0);
float last_element(const troupe::Tensor& tensor);
// Queues a slow kernel that fills the tensor, and calls `use` while that stream is current.
void produce_and_use(const troupe::Tensor& tensor, float value, Producer producer,
                     const std::function<void()>& use);

class GpuActor {
 public:
  void ready() {}
  void run_rank(const std::string& body, troupe::Group group);
  // Reads on a stream that waits for nothing.
  float read_at_once(const troupe::Tensor& tensor);
  float read_on_default_stream(const troupe::Tensor& tensor) { return last_element(tensor); }
  troupe::Tensor produce(std::int64_t count, float value);
  troupe::Tensor overwrite(troupe::Tensor tensor, float value);
  float produce_for(const troupe::Handle<GpuActor>& reader, int retries);
  void read_slowly(const troupe::Tensor& tensor);
  float slowly_read_value();
  void send_unfinished(const troupe::Handle<GpuActor>& receiver);
  void note_arrival(const troupe::Tensor&) { ++arrivals_; }
  int arrivals() { return arrivals_; }
  int pid();

 private:
  std::shared_ptr<float> slowly_read_ = std::make_shared<float>();
  int arrivals_ = 0;
};

}  // namespace gpu_cases

template <>
inline constexpr auto troupe::actor<gpu_cases::GpuActor> =
    troupe::describe<gpu_cases::GpuActor>("gpu_cases.GpuActor")
        .methods<&gpu_cases::GpuActor::ready, &gpu_cases::GpuActor::read_on_default_stream,
                 &gpu_cases::GpuActor::run_rank, &gpu_cases::GpuActor::read_at_once,
                 &gpu_cases::GpuActor::produce, &gpu_cases::GpuActor::overwrite,
                 &gpu_cases::GpuActor::produce_for, &gpu_cases::GpuActor::read_slowly,
                 &gpu_cases::GpuActor::slowly_read_value, &gpu_cases::GpuActor::send_unfinished,
                 &gpu_cases::GpuActor::note_arrival, &gpu_cases::GpuActor::arrivals,
                 &gpu_cases::GpuActor::pid>();
