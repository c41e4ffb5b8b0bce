// GPU tensors in calls.
#include <unistd.h>

#include <csignal>

#include "tests/gpu/cases/cases.h"
#include "tests/gpu/emulated.h"

namespace gpu_cases {

using troupe::ActorOptions;
using troupe::Handle;
using troupe::Tensor;
using troupe::test::emulator;

float GpuActor::read_at_once(const Tensor& tensor) {
  int device = tensor.device().index;
  float value = 0;
  void* stream = emulator().create_stream(device);
  emulator().launch(device, stream, [&] {
    value = troupe::test::elements_on_gpu(device, tensor.data(), tensor.numel()).back();
  });
  emulator().synchronize(device, stream);
  return value;
}

Tensor GpuActor::produce(std::int64_t count, float value) {
  Tensor tensor = gpu_tensor(count, 0);
  produce_and_use(tensor, value, Producer::guarded_stream, [] {});
  return tensor;
}

Tensor GpuActor::overwrite(Tensor tensor, float value) {
  troupe::test::launch_fill(tensor, value);
  return tensor;
}

float GpuActor::produce_for(const Handle<GpuActor>& reader, int retries) {
  Tensor tensor = gpu_tensor(kShareable, 0);
  reader.call<&GpuActor::ready>().get();  // From now on, only calls that can be retried are encoded.
  troupe::Future<float> value;
  produce_and_use(tensor, 6, Producer::torch_stream, [&] {
    value = retries > 0
                ? reader.with(troupe::CallOptions().retries(retries)).call<&GpuActor::read_at_once>(tensor)
                : reader.call<&GpuActor::read_on_default_stream>(tensor);
  });
  return value.get();
}

void GpuActor::read_slowly(const Tensor& tensor) {
  emulator().launch(0, nullptr, [data = tensor.data(), result = slowly_read_] {
    std::this_thread::sleep_for(troupe::test::kSlowKernel);
    *result = troupe::test::elements_on_gpu(0, data, 1)[0];
  });
}

float GpuActor::slowly_read_value() {
  emulator().synchronize(0, nullptr);
  return *slowly_read_;
}

void GpuActor::send_unfinished(const Handle<GpuActor>& receiver) {
  Tensor tensor = gpu_tensor(kShareable, 0);
  receiver.call<&GpuActor::note_arrival>(tensor).get();
  troupe::test::launch_fill(tensor, 1, nullptr, std::chrono::hours(1));
  receiver.tell<&GpuActor::note_arrival>(tensor);
}

int GpuActor::pid() { return ::getpid(); }

namespace {

Handle<GpuActor> gpu_actor(double gpus = 0.5) {
  return troupe::spawn<GpuActor>(ActorOptions().gpus(gpus).on_failure([](const troupe::ActorFailure&) {}));
}

// The call waits for its link, so another thread exports the tensor.
void first_call_shares() {
  Tensor large = troupe::empty_on(troupe::Device::cuda(0), troupe::DType::f32, {32 << 20});
  troupe::test::launch_fill(large, 2, nullptr, {});
  emulator().synchronize(0, nullptr);
  expect(gpu_actor().call<&GpuActor::read_at_once>(large).get() == 2, "the tensor's values");
  expect(emulator().counters().bytes_to_host == 0, "no copy to the host");
}

void other_gpu_gets_a_copy() {
  auto first = gpu_actor(1);
  auto second = gpu_actor(1);
  for (int device : {0, 1}) {
    for (std::int64_t count : {kShareable, std::int64_t{20} << 20}) {
      Tensor tensor = gpu_tensor(count, 3, device);
      for (const auto& actor : {first, second})
        expect(actor.call<&GpuActor::read_at_once>(tensor).get() == 3, "the tensor's values on each GPU");
    }
  }
}

void use_a_gpu() { gpu_actor(1).call<&GpuActor::produce>(1, 1.0F).get(); }

void wait_for(Producer producer) {
  auto actor = gpu_actor();
  for (std::int64_t count : {std::int64_t{100}, kShareable}) {
    Tensor tensor = gpu_tensor(count, 0);
    actor.call<&GpuActor::read_at_once>(tensor).get();
    produce_and_use(tensor, 1, producer, [&] { expect(last_element(tensor) == 1, "to_cpu to wait"); });
    produce_and_use(tensor, 2, producer, [&] {
      expect(actor.call<&GpuActor::read_at_once>(tensor).get() == 2, "a call to wait");
    });
  }
}

void results_wait() {
  auto actor = gpu_actor();
  Tensor mine = gpu_tensor(kShareable, 0);
  actor.call<&GpuActor::read_at_once>(mine).get();
  for (std::int64_t count : {std::int64_t{100}, kShareable})
    expect(last_element(actor.call<&GpuActor::produce>(count, 4.0F).get()) == 4,
           "a result to wait for its guard");
  expect(last_element(actor.call<&GpuActor::overwrite>(mine, 5.0F).get()) == 5,
         "a returned argument to wait");
}

void the_caller_does_not_wait() {
  auto actor = gpu_actor();
  Tensor tensor = gpu_tensor(kShareable, 0);
  actor.call<&GpuActor::read_at_once>(tensor).get();
  troupe::test::BlockedKernel producer(0);
  troupe::test::launch_fill(tensor, 1, nullptr, {});
  auto value = actor.call<&GpuActor::read_at_once>(tensor);
  producer.release();
  expect(value.get() == 1, "the produced values");
}

void memory_outlives_the_receivers_kernels() {
  auto actor = gpu_actor();
  actor.call<&GpuActor::read_slowly>(gpu_tensor(kShareable, 8)).get();
  expect(actor.call<&GpuActor::slowly_read_value>().get() == 8, "the values of a dropped tensor");
}

// Light actors share a process, in which they have the same lane or different lanes.
void calls_within_a_process_wait() {
  std::vector<Handle<GpuActor>> actors(4);
  for (auto& actor : actors) actor = troupe::spawn<GpuActor>(ActorOptions().light());
  for (std::size_t reader = 1; reader < actors.size(); ++reader) {
    for (int retries : {1, 0})
      expect(actors[0].call<&GpuActor::produce_for>(actors[reader], retries).get() == 6,
             "the produced values");
  }
}

void a_killed_producer_does_not_block_the_receiver() {
  auto sender = gpu_actor();
  auto receiver = gpu_actor();
  int pid = sender.call<&GpuActor::pid>().get();
  sender.call<&GpuActor::send_unfinished>(receiver).get();
  ::kill(pid, SIGKILL);
  expect(receiver.call<&GpuActor::read_at_once>(gpu_tensor(kShareable, 7)).get() == 7,
         "the receiver to go on");
  expect(receiver.call<&GpuActor::arrivals>().get() == 1, "the unfinished tensor not to arrive");
}

}  // namespace

const Scenarios& call_scenarios() {
  static const Scenarios scenarios = {
      {"first_call_shares", first_call_shares},
      {"other_gpu_gets_a_copy", other_gpu_gets_a_copy},
      {"use_a_gpu", use_a_gpu},
      {"default_stream", [] { wait_for(Producer::default_stream); }},
      {"guarded_stream", [] { wait_for(Producer::guarded_stream); }},
      {"torch_stream", [] { wait_for(Producer::torch_stream); }},
      {"results_wait", results_wait},
      {"the_caller_does_not_wait", the_caller_does_not_wait},
      {"memory_outlives_the_receivers_kernels", memory_outlives_the_receivers_kernels},
      {"calls_within_a_process_wait", calls_within_a_process_wait},
      {"a_killed_producer_does_not_block_the_receiver", a_killed_producer_does_not_block_the_receiver},
  };
  return scenarios;
}

}  // namespace gpu_cases
