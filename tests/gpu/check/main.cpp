// gpu_check [KILLS [FIRST_SEED]]: checks all GPUs of the cluster, with one actor on each. tools/gpu-check
// shows the lines that start with "gpu:". The exit status is 0 on success, 1 on failure, and 3 if the cluster
// has no GPU.
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <stdexcept>
#include <thread>

#include "tests/gpu/check/checker.h"
#include "tests/gpu/emulator/control.h"

namespace gpu_check {
namespace {

using troupe::Future;
using troupe::Handle;

void passed(const std::string& check) {
  std::printf("gpu: %-38s ok\n", check.c_str());
  std::fflush(stdout);
}

class Session {
 public:
  explicit Session(int gpus) {
    for (int i = 0; i < gpus; ++i)
      checkers_.push_back(troupe::spawn<Checker>(troupe::ActorOptions().gpus(1).max_restarts(-1)));
  }

  void check_calls() {
    for (std::size_t i = 0; i < checkers_.size(); ++i) {
      for (std::int64_t count : {1000, 1 << 20}) {
        expect_pattern(checkers_[i].call<&Checker::echo>(pattern(count, 1)).get(), 1, 1,
                       "a tensor from the driver");
        if (checkers_.size() > 1)
          checkers_[i].call<&Checker::exchange_with>(checkers_[(i + 1) % checkers_.size()], count).get();
      }
    }
    passed("tensors in calls");
  }

  void join() {
    group_ = troupe::make_group(checkers_,
                                troupe::GroupOptions().gpu().keep_order().timeout(std::chrono::minutes(2)));
    on_all<&Checker::join>(group_);
  }

  void check_operations() {
    on_all<&Checker::check_collectives>();
    passed("collectives on " + std::to_string(checkers_.size()) + " ranks");
    on_all<&Checker::check_subgroups>();
    passed("subgroups");
  }

  void print_bandwidth(std::int64_t bytes) {
    std::vector<Bandwidth> results;
    for (auto& rank : call_all<&Checker::measure>(bytes)) results = rank.get();
    for (const Bandwidth& one : results) {
      double algorithm = static_cast<double>(one.bytes) / one.seconds / 1e9;
      std::printf("gpu: %-15s %10lld bytes %10.1f us  algbw %8.3f GB/s  busbw %8.3f GB/s\n",
                  one.operation.c_str(), static_cast<long long>(one.bytes), one.seconds * 1e6, algorithm,
                  algorithm * one.bus_factor);
    }
    std::fflush(stdout);
  }

  void kill_and_reform(unsigned seed) {
    std::size_t victim = seed % checkers_.size();
    auto runs = call_all<&Checker::run_until_failure>(seed, static_cast<int>(victim));
    for (std::size_t rank = 0; rank < runs.size(); ++rank) {
      std::string error;
      try {
        error = runs[rank].get();
      } catch (const troupe::ActorDied&) {
        if (rank != victim) throw;
        continue;
      }
      if (error.find("rank " + std::to_string(victim) + " of the group") == std::string::npos)
        throw std::runtime_error("seed " + std::to_string(seed) + ": rank " + std::to_string(victim) +
                                 " was killed, but rank " + std::to_string(rank) + " reports: " + error);
    }
    std::vector<Future<int>> formed;
    for (std::size_t rank = 0; rank < checkers_.size(); ++rank)
      formed.push_back(rank == victim ? checkers_[rank].call<&Checker::join>(group_)
                                      : checkers_[rank].call<&Checker::reform>());
    for (auto& rank : formed) rank.get();
    on_all<&Checker::check_collectives>();
  }

  void leave() { on_all<&Checker::leave>(); }
  void end() {
    for (const auto& checker : checkers_) checker.kill().get();
  }

  std::uint64_t free_memory() {
    std::uint64_t total = 0;
    for (auto& bytes : call_all<&Checker::free_memory>()) total += bytes.get();
    return total;
  }

  // Memory is released in the background.
  void expect_free_memory(std::uint64_t expected) {
    auto limit = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    for (std::uint64_t now = free_memory(); now < expected; now = free_memory()) {
      if (std::chrono::steady_clock::now() > limit)
        throw std::runtime_error(std::to_string(expected - now) + " bytes of GPU memory were not released");
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
    }
  }

 private:
  template <auto Method, class... Arguments>
  auto call_all(const Arguments&... arguments)
      -> std::vector<decltype(Handle<Checker>().call<Method>(arguments...))> {
    std::vector<decltype(checkers_[0].call<Method>(arguments...))> futures;
    futures.reserve(checkers_.size());
    for (const auto& checker : checkers_) futures.push_back(checker.call<Method>(arguments...));
    return futures;
  }
  template <auto Method, class... Arguments>
  void on_all(const Arguments&... arguments) {
    for (auto& future : call_all<Method>(arguments...)) future.get();
  }

  std::vector<Handle<Checker>> checkers_;
  troupe::Group group_;
};

int run_checks(unsigned kills, unsigned first_seed) {
  int gpus = 0;
  for (const auto& node : troupe::nodes())
    gpus += node.alive ? static_cast<int>(node.total.amount("gpu")) : 0;
  if (gpus == 0) return 3;
  bool is_emulated = gpu_emulator::find_control() != nullptr;
  // The real libraries keep the code that they have loaded, which can be hundreds of megabytes.
  std::uint64_t allowance = is_emulated ? 0 : static_cast<std::uint64_t>(gpus) << 30;
  auto without_leaks = [&](Session& session, const std::function<void()>& use_group) {
    std::uint64_t free_before = session.free_memory();
    session.join();
    use_group();
    session.leave();
    session.expect_free_memory(free_before - std::min(allowance, free_before));
  };
  {
    Session session(gpus);
    without_leaks(session, [&] {
      session.check_operations();
      for (std::int64_t bytes : {4096, is_emulated ? 1 << 20 : 256 << 20}) session.print_bandwidth(bytes);
    });
    session.check_calls();
    session.end();
  }
  // Each restart of an actor doubles its backoff, so the actors are replaced after a few kills.
  unsigned kills_per_session = 3 * static_cast<unsigned>(gpus);
  for (unsigned done = 0; gpus > 1 && done < kills;) {
    Session session(gpus);
    without_leaks(session, [&] {
      for (unsigned end = std::min(kills, done + kills_per_session); done < end; ++done)
        session.kill_and_reform(first_seed + done);
    });
    session.end();
    if (done == kills) passed("killed ranks and re-forming: " + std::to_string(kills));
  }
  passed("GPU memory is released");
  return 0;
}

}  // namespace
}  // namespace gpu_check

int main(int argc, char** argv) {
  try {
    troupe::Runtime runtime(argc, argv, troupe::classes<gpu_check::Checker>);
    auto argument = [&](int index) {
      return argc > index ? static_cast<unsigned>(std::stoul(argv[index])) : 1;
    };
    return gpu_check::run_checks(argument(1), argument(2));
  } catch (const std::exception& error) {
    std::printf("gpu_check failed: %s\n", error.what());
    return 1;
  }
}
