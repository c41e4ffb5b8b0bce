#include "tools/troupe/gpu_check/checker.h"

#include <csignal>
#include <cstring>
#include <functional>
#include <numeric>
#include <random>
#include <stdexcept>
#include <thread>
#include <utility>

#include "tools/troupe/gpu_check/cuda_work.h"

namespace troupe::gpu_check {
namespace {

constexpr std::int64_t kPeriod = 7;

// An operation that has been called, and the check of its result.
struct Started {
  Future<void> future;
  std::function<void()> verify;
};

struct Collective {
  const char* name;
  // `each` is the number of elements for each rank, a multiple of kPeriod.
  Started (*start)(const Group& group, std::int64_t each);
};

float rank_of(const Group& group) { return static_cast<float>(group.rank()); }
float size_of(const Group& group) { return static_cast<float>(group.size()); }
float sum_of_ranks(const Group& group) { return size_of(group) * (size_of(group) - 1) / 2; }

void expect_blocks_by_rank(const Tensor& tensor, std::int64_t each, const char* operation) {
  for (std::int64_t rank = 0; rank * each < tensor.numel(); ++rank)
    expect_pattern(tensor.slice(0, rank * each, (rank + 1) * each), static_cast<float>(rank), 1, operation);
}

const std::vector<Collective>& collectives() {
  static const std::vector<Collective> all = {
      {"all_reduce",
       [](const Group& group, std::int64_t each) -> Started {
         Tensor data = pattern(each, rank_of(group));
         return {group.all_reduce(data),
                 [=] { expect_pattern(data, sum_of_ranks(group), size_of(group), "all_reduce"); }};
       }},
      {"all_reduce of a view",
       [](const Group& group, std::int64_t each) -> Started {
         Tensor view = pattern(8 * each, rank_of(group)).slice(0, 0, 8 * each, 8);
         return {group.all_reduce(view, ReduceOp::max),
                 [=] { expect_pattern(view, size_of(group) - 1, 1, "all_reduce of a view"); }};
       }},
      {"reduce",
       [](const Group& group, std::int64_t each) -> Started {
         Tensor out = pattern(each, -1);
         return {group.reduce(pattern(each, rank_of(group)), out, 0), [=] {
                   if (group.rank() == 0) expect_pattern(out, sum_of_ranks(group), size_of(group), "reduce");
                 }};
       }},
      {"broadcast",
       [](const Group& group, std::int64_t each) -> Started {
         Tensor data = pattern(each, rank_of(group));
         return {group.broadcast(data, group.size() - 1),
                 [=] { expect_pattern(data, size_of(group) - 1, 1, "broadcast"); }};
       }},
      {"reduce_scatter",
       [](const Group& group, std::int64_t each) -> Started {
         Tensor out = pattern(each, -1);
         return {group.reduce_scatter(pattern(each * group.size(), rank_of(group)), out),
                 [=] { expect_pattern(out, sum_of_ranks(group), size_of(group), "reduce_scatter"); }};
       }},
      {"all_gather",
       [](const Group& group, std::int64_t each) -> Started {
         Tensor out = pattern(each * group.size(), -1);
         return {group.all_gather(pattern(each, rank_of(group)), out),
                 [=] { expect_blocks_by_rank(out, each, "all_gather"); }};
       }},
      {"gather",
       [](const Group& group, std::int64_t each) -> Started {
         Tensor out = pattern(each * group.size(), -1);
         return {group.gather(pattern(each, rank_of(group)), out, 0), [=] {
                   if (group.rank() == 0) expect_blocks_by_rank(out, each, "gather");
                 }};
       }},
      {"scatter",
       [](const Group& group, std::int64_t each) -> Started {
         Tensor out = pattern(each + 1, -1);  // Each rank's block starts at another phase of the pattern.
         Tensor in = pattern((each + 1) * group.size(), rank_of(group));
         std::int64_t phase = (kPeriod - group.rank() % kPeriod) % kPeriod;
         return {group.scatter(in, out, 0),
                 [=] { expect_pattern(out.slice(0, phase, each + 1), 0, 1, "scatter"); }};
       }},
      {"all_to_all",
       [](const Group& group, std::int64_t each) -> Started {
         Tensor out = pattern(each * group.size(), -1);
         return {group.all_to_all(pattern(each * group.size(), rank_of(group)), out),
                 [=] { expect_blocks_by_rank(out, each, "all_to_all"); }};
       }},
      {"send_recv",
       [](const Group& group, std::int64_t each) -> Started {
         Tensor out = pattern(each, -1);
         int previous = (group.rank() + group.size() - 1) % group.size();
         return {
             group.send_recv(pattern(each, rank_of(group)), (group.rank() + 1) % group.size(), out, previous),
             [=] { expect_pattern(out, static_cast<float>(previous), 1, "send_recv"); }};
       }},
  };
  return all;
}

void finish(std::vector<Started>& operations) {
  for (Started& operation : operations) {
    operation.future.get();
    operation.verify();
  }
  operations.clear();
}

Tensor counting(const Dims& shape) {
  std::vector<std::int32_t> values(static_cast<std::size_t>(elements(shape)));
  std::iota(values.begin(), values.end(), 7);
  return Tensor::from(std::move(values), shape);
}

void expect_copy(const Tensor& on_gpu, const Tensor& original) {
  Tensor actual = to_cpu(on_gpu);
  Tensor expected = original.contiguous();
  if (actual.shape() != expected.shape() ||
      (actual.nbytes() > 0 && std::memcmp(actual.data(), expected.data(), actual.nbytes()) != 0))
    throw std::runtime_error("a tensor of " + std::to_string(expected.numel()) +
                             " elements has changed on its way to the GPU and back");
}

double rate_of_copy(std::int64_t bytes, const std::function<void()>& copy) {
  copy();  // The first copy allocates the staging buffers.
  auto start = std::chrono::steady_clock::now();
  copy();
  return static_cast<double>(bytes) /
         std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
}

}  // namespace

Tensor pattern(std::int64_t count, float first) {
  std::vector<float> values(static_cast<std::size_t>(count));
  for (std::size_t i = 0; i < values.size(); ++i) values[i] = first + static_cast<float>(i % kPeriod);
  return to_device(Tensor::from(std::move(values)), Device::cuda(0));
}

void expect_pattern(const Tensor& tensor, float first, float step, const std::string& operation) {
  if (tensor.device().is_cpu()) throw std::runtime_error(operation + ": the tensor is not on a GPU");
  Tensor cpu = to_cpu(tensor);
  std::int64_t index = 0;
  for (float value : cpu.span<float>()) {
    float expected = first + step * static_cast<float>(index % kPeriod);
    if (value != expected)
      throw std::runtime_error(operation + ": element " + std::to_string(index) + " is " +
                               std::to_string(value) + ", expected " + std::to_string(expected));
    ++index;
  }
}

void wait_for_death(Future<void> call) {
  try {
    call.get();
  } catch (const ActorDied&) {
    return;
  }
  throw std::runtime_error("an actor has survived SIGKILL");
}

CopyRates Checker::check_copies(std::int64_t timed_bytes) {
  Device gpu = Device::cuda(0);
  for (std::int64_t count : {0, 1, 16'383, 16'385, (5 << 20) + 3}) {
    Tensor values = counting({count});
    expect_copy(to_device(values, gpu), values);
  }
  Tensor cube = counting({30, 40, 50});
  Tensor on_gpu = to_device(cube, gpu);
  expect_copy(on_gpu.transpose(0, 2), cube.transpose(0, 2));
  expect_copy(on_gpu.slice(2, 0, 20), cube.slice(2, 0, 20));
  expect_copy(on_gpu.slice(2, 3, 40, 2), cube.slice(2, 3, 40, 2));
  Tensor large = Tensor::zeros(DType::u8, {timed_bytes});
  return {rate_of_copy(timed_bytes, [&] { on_gpu = to_device(large, gpu); }),
          rate_of_copy(timed_bytes, [&] { to_cpu(on_gpu); })};
}

void Checker::check_kernel() {
  Tensor values = pattern(1'000'003, 2);
  scale_with_kernel(values, 3);
  expect_pattern(values, 6, 3, "a kernel");
}

int Checker::join(Group group) {
  group_ = std::move(group);
  group_.join().get();
  return group_.rank();
}

int Checker::reform() {
  group_.reform().get();
  return group_.rank();
}

void Checker::leave() { group_.leave(); }

void Checker::check_collectives() {
  std::vector<Started> operations;
  for (std::int64_t each : {kPeriod, 2000 * kPeriod}) {
    for (const Collective& collective : collectives()) operations.push_back(collective.start(group_, each));
  }
  finish(operations);
  group_.barrier().get();
}

void Checker::check_subgroups() {
  Group row = group_.split(group_.rank() / 2).get();
  Group column = group_.split(group_.rank() % 2).get();
  std::vector<Started> operations;
  for (const Collective& collective : collectives()) {
    for (const Group& group : {row, column, group_})
      operations.push_back(collective.start(group, 1000 * kPeriod));
  }
  finish(operations);
}

// The sizes and factors are those of nccl-tests (doc/PERFORMANCE.md): `bytes` is the size of the larger
// buffer.
std::vector<Bandwidth> Checker::measure(std::int64_t bytes) {
  constexpr int kWarmup = 2;
  constexpr int kIterations = 10;
  int size = group_.size();
  std::int64_t each = bytes / static_cast<std::int64_t>(sizeof(float)) / size;
  Tensor whole = pattern(each * size, 0);
  Tensor other = pattern(each * size, 0);
  Tensor part = pattern(each, 0);
  double others = (size - 1.0) / size;
  std::vector<Bandwidth> results;
  auto time = [&](const char* name, double bus_factor, const std::function<Future<void>()>& call) {
    for (int i = 0; i < kWarmup; ++i) call().get();
    group_.barrier().get();
    auto start = std::chrono::steady_clock::now();
    std::vector<Future<void>> futures(kIterations);
    for (auto& future : futures) future = call();
    for (auto& future : futures) future.get();
    std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - start;
    results.push_back(
        {name, static_cast<std::int64_t>(whole.nbytes()), elapsed.count() / kIterations, bus_factor});
  };
  time("all_reduce", 2 * others, [&] { return group_.all_reduce(whole, ReduceOp::max); });
  time("reduce_scatter", others, [&] { return group_.reduce_scatter(whole, part); });
  time("all_gather", others, [&] { return group_.all_gather(part, whole); });
  time("broadcast", 1, [&] { return group_.broadcast(whole, 0); });
  time("reduce", 1, [&] { return group_.reduce(whole, other, 0); });
  time("all_to_all", others, [&] { return group_.all_to_all(whole, other); });
  time("send_recv", 1, [&] {
    return group_.send_recv(whole, (group_.rank() + 1) % size, other, (group_.rank() + size - 1) % size);
  });
  return results;
}

std::string Checker::run_until_failure(unsigned seed, int victim) {
  std::mt19937 random(seed);
  auto fatal_step = random() % 12;
  std::chrono::microseconds delay(random() % 3 == 0 ? 0 : random() % 1500);
  std::vector<Started> operations;
  try {
    Group half = group_.split(group_.rank() % 2).get();
    for (unsigned step = 0;; ++step) {
      const Group& group = random() % 4 == 0 ? half : group_;
      const Collective& collective = collectives()[random() % collectives().size()];
      operations.push_back(collective.start(group, kPeriod << random() % 13));
      if (step == fatal_step && group_.rank() == victim) {
        group.block_current_stream();
        std::this_thread::sleep_for(delay);
        std::raise(SIGKILL);
      }
      if (random() % 3 == 0) finish(operations);
    }
  } catch (const Failure& failure) {
    return failure.error().describe();
  }
}

void Checker::launch_stalled(int victim) {
  stalled_tensor_ = pattern(1 << 20, 0);
  // NCCL connects its peers and loads its kernels during the first operation of a kind.
  group_.all_reduce(stalled_tensor_).get();
  if (group_.rank() == victim) stall_default_stream();
  stalled_ = group_.all_reduce(stalled_tensor_);
  if (group_.rank() == victim) return;
  group_.block_current_stream();
  if (stalled_.ready()) {
    stalled_.get();
    throw std::runtime_error("an all-reduce has finished without one of its ranks");
  }
}

std::string Checker::finish_stalled() {
  try {
    stalled_.get();
  } catch (const Failure& failure) {
    to_cpu(std::exchange(stalled_tensor_, {}).slice(0, 0, 1));  // The copy is queued behind the kernel.
    return failure.error().describe();
  }
  throw std::runtime_error("an all-reduce has finished without one of its ranks");
}

void Checker::die() { std::raise(SIGKILL); }

void Checker::exchange_with(const Handle<Checker>& other, std::int64_t count) {
  expect_pattern(other.call<&Checker::echo>(pattern(count, 3)).get(), 3, 1, "a tensor in a call");
}

}  // namespace troupe::gpu_check
