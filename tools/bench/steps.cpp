// Compares small steps of a group on one node, as in a simulation, with the same steps as actor calls.
#include "tools/bench/actors.h"
#include "tools/bench/harness.h"

namespace troupe::bench {
namespace {

constexpr std::int64_t kNumbers = 64;
constexpr int kSteps = 20'000;

template <class F>
double step_us(int steps, F step) {
  for (int i = 0; i < steps / 10; ++i) step();
  double begin = seconds_now();
  for (int i = 0; i < steps; ++i) step();
  return (seconds_now() - begin) / steps * 1e6;
}

std::vector<Handle<Rank>>& pair() {
  static std::vector<Handle<Rank>> ranks = [] {
    std::vector<Handle<Rank>> made{spawn<Rank>(ActorOptions()), spawn<Rank>(ActorOptions())};
    auto group = make_group(made);
    auto first = made[0].call<&Rank::join>(group);
    made[1].call<&Rank::join>(group).get();
    first.get();
    return made;
  }();
  return ranks;
}

template <auto Method>
double by_group() {
  auto other = pair()[1].call<Method>(kSteps);
  double mine = pair()[0].call<Method>(kSteps).get();
  other.get();
  return mine;
}

// The driver relays the results between the two actors.
double by_calls() {
  auto& ranks = pair();
  Tensor first = Tensor::zeros(DType::f32, {kNumbers}), second = first.clone();
  return step_us(kSteps, [&] {
    auto a = ranks[0].call<&Rank::swap>(second), b = ranks[1].call<&Rank::swap>(first);
    first = a.get();
    second = b.get();
  });
}

}  // namespace

double Rank::exchange(int steps) {
  Tensor mine = Tensor::zeros(DType::f32, {kNumbers}), theirs = mine.clone();
  int other = 1 - group_.rank();
  return step_us(steps, [&] { group_.send_recv(mine, other, theirs, other).get(); });
}

double Rank::reduce(int steps) {
  Tensor numbers = Tensor::zeros(DType::f32, {kNumbers});
  return step_us(steps, [&] { group_.all_reduce(numbers).get(); });
}

Tensor Rank::swap(Tensor theirs) { return std::exchange(last_, std::move(theirs)); }

std::vector<Case> step_cases() {
  return {{"group_exchange", "µs", "two ranks exchange 64 floats; floor: exchange by actor calls",
           by_group<&Rank::exchange>, by_calls},
          {"group_reduce", "µs", "two ranks all-reduce 64 floats; floor: exchange by actor calls",
           by_group<&Rank::reduce>, by_calls}};
}

}  // namespace troupe::bench
