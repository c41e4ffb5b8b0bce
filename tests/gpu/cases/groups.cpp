// Groups of GPU actors.
#include <cstdio>

#include "tests/gpu/cases/cases.h"
#include "tests/gpu/emulated.h"

namespace gpu_cases {

void GpuActor::run_rank(const std::string& body, troupe::Group group) {
  group.join().get();
  rank_bodies().at(body)(group);
}

namespace {

using troupe::Group;
using troupe::GroupOptions;

void sum_ones(Group& group) {
  auto tensor = gpu_tensor(1000, 1);
  group.all_reduce(tensor).get();
  expect(last_element(tensor) == static_cast<float>(group.size()), "the sum of all ranks");
}

void print_interface(Group&) {
  const char* value = std::getenv("NCCL_SOCKET_IFNAME");
  std::printf("NCCL_SOCKET_IFNAME is %s\n", value != nullptr ? value : "unset");
}

void broadcast_and_return(Group& group) {
  auto tensor = gpu_tensor(1000, group.rank() == 0 ? 5 : 0);
  group.broadcast(tensor, 0).get();
  expect(last_element(tensor) == 5, "the root's values");
}

void alternate_subgroups(Group& group) {
  Group first = group.split(0).get();
  Group second = group.split(0).get();
  auto one = gpu_tensor(100, 1);
  auto two = gpu_tensor(100, 2);
  for (int round = 0; round < 200; ++round) {
    auto earlier = first.all_reduce(one, troupe::ReduceOp::max);
    second.all_reduce(two, troupe::ReduceOp::max).get();
    earlier.get();
  }
  expect(last_element(one) == 1 && last_element(two) == 2, "the maxima");
}

void reduce_into_the_front(Group& group) {
  auto tensor = gpu_tensor(200, 1);
  group.reduce_scatter(tensor, tensor.slice(0, 0, 100)).get();
  expect(last_element(tensor.slice(0, 0, 100)) == 2, "the sum");
}

void reduce_fresh_values(Group& group, Producer producer) {
  auto tensor = gpu_tensor(1000, 0);
  produce_and_use(tensor, 1, producer, [&] { group.all_reduce(tensor).get(); });
  expect(last_element(tensor) == 2, "the sum of the produced values");
}

void consume_on_the_stream(Group& group) {
  auto tensor = gpu_tensor(1000, 1);
  troupe::test::BlockedKernel producer(0);
  auto sum = group.all_reduce(tensor);
  troupe::CudaStreamGuard guard(group.device(), troupe::test::emulator().create_stream(0));
  group.block_current_stream();
  producer.release();
  expect(last_element(tensor) == 2, "the sum, before its future is ready");
  sum.get();
}

std::vector<troupe::Handle<GpuActor>> ready_actors(int count) {
  std::vector<troupe::Handle<GpuActor>> actors(static_cast<std::size_t>(count));
  for (auto& actor : actors) actor = troupe::spawn<GpuActor>(troupe::ActorOptions().gpus(1));
  for (auto& actor : actors) actor.call<&GpuActor::ready>().get();
  return actors;
}

// With `ends_rank_0`, the process of rank 0 is terminated as soon as its method has returned.
void run_pair(const std::string& body, GroupOptions options = {}, bool ends_rank_0 = false) {
  auto actors = ready_actors(2);
  Group group = troupe::make_group(actors, options.gpu().keep_order());
  auto first = actors[0].call<&GpuActor::run_rank>(body, group);
  auto second = actors[1].call<&GpuActor::run_rank>(body, group);
  std::string errors;
  for (auto* rank : {&first, &second}) {
    try {
      rank->get();
    } catch (const troupe::Failure& failure) {
      errors += failure.error().describe() + "\n";
    }
    if (ends_rank_0 && rank == &first) actors[0].kill().get();
  }
  expect(errors.empty(), "no errors, got " + errors);
}

void program_takes_a_free_gpu() {
  auto actors = ready_actors(1);
  Group group = troupe::make_group(actors, GroupOptions().gpu().with_program());
  auto actor = actors[0].call<&GpuActor::run_rank>("sum", group);
  group.join().get();
  auto tensor = gpu_tensor(1000, 1, 1);
  group.all_reduce(tensor).get();
  actor.get();
  expect(last_element(tensor) == 2 && group.device() == tensor.device(), "the sum on cuda:1");
}

}  // namespace

const RankBodies& rank_bodies() {
  static const RankBodies bodies = {
      {"sum", sum_ones},
      {"broadcast", broadcast_and_return},
      {"alternate", alternate_subgroups},
      {"overlap", reduce_into_the_front},
      {"default_stream", [](Group& group) { reduce_fresh_values(group, Producer::default_stream); }},
      {"torch_stream", [](Group& group) { reduce_fresh_values(group, Producer::torch_stream); }},
      {"interface", print_interface},
      {"consume", consume_on_the_stream},
  };
  return bodies;
}

const Scenarios& group_scenarios() {
  static const Scenarios scenarios = {
      {"sum", [] { run_pair("sum"); }},
      {"interface", [] { run_pair("interface"); }},
      {"root_returns", [] { run_pair("broadcast"); }},
      {"root_exits", [] { run_pair("broadcast", {}, true); }},
      {"alternate_subgroups", [] { run_pair("alternate"); }},
      {"overlap", [] { run_pair("overlap"); }},
      {"collective_after_default_stream", [] { run_pair("default_stream"); }},
      {"collective_after_torch_stream", [] { run_pair("torch_stream"); }},
      {"stream_after_collective", [] { run_pair("consume"); }},
      {"short_join_timeout", [] { run_pair("sum", GroupOptions().join_timeout(std::chrono::seconds(3))); }},
      {"program_takes_a_free_gpu", program_takes_a_free_gpu},
  };
  return scenarios;
}

}  // namespace gpu_cases
