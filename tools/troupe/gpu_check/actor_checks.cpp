#include "tools/troupe/gpu_check/actor_checks.h"

#include <fmt/format.h>
#include <troupe/nodes.h>

#include <cstdio>
#include <functional>
#include <stdexcept>
#include <thread>

#include "runtime/device/device_driver.h"
#include "tools/gpu_emulator/control.h"
#include "tools/troupe/command.h"
#include "tools/troupe/gpu_check/checker.h"
#include "tools/troupe/gpu_check/sharing.h"

namespace troupe::gpu_check {
namespace {

void print_row(const std::string& check, const std::string& result = "ok") {
  fmt::print("{}{:<38} {}\n", kRowPrefix, check, result);
  std::fflush(stdout);
}

double milliseconds_since(std::chrono::steady_clock::time_point start) {
  return std::chrono::duration<double, std::milli>(std::chrono::steady_clock::now() - start).count();
}

void expect_blame(const std::string& error, std::size_t victim, std::size_t rank, const std::string& when) {
  if (error.find(fmt::format("rank {} of the group", victim)) == std::string::npos)
    throw std::runtime_error(
        fmt::format("rank {} was killed {}, but rank {} reports: {}", victim, when, rank, error));
}

class Session {
 public:
  // `nodes` has the name of each GPU's node.
  explicit Session(const std::vector<std::string>& nodes) : nodes_(nodes) {
    for (const std::string& node : nodes)
      checkers_.push_back(spawn<Checker>(ActorOptions().gpus(1).node(node).max_restarts(-1)));
  }

  void check_copies(std::int64_t timed_bytes) {
    std::vector<double> up, down;
    auto calls = call_all<&Checker::check_copies>(timed_bytes);
    for (std::size_t rank = 0; rank < calls.size(); ++rank) {
      CopyRates rates = result_of(calls[rank], rank);
      up.push_back(rates.to_device / 1e9);
      down.push_back(rates.to_host / 1e9);
    }
    print_row(
        "copies between host and device",
        fmt::format("ok: {:.3g} to {:.3g} GB/s to a GPU, {:.3g} to {:.3g} GB/s back", std::ranges::min(up),
                    std::ranges::max(up), std::ranges::min(down), std::ranges::max(down)));
  }

  void check_kernel() {
    on_all<&Checker::check_kernel>();
    print_row("a kernel");
  }

  void check_calls() {
    int own_gpus = device_count();  // The command may run on a machine without GPUs.
    if (own_gpus > 1)
      expect_pattern(to_device(pattern(1 << 20, 1), Device::cuda(1)), 1, 1, "a copy to another GPU");
    for (std::size_t i = 0; i < checkers_.size(); ++i) {
      for (std::int64_t count : {1000, 1 << 20}) {
        if (own_gpus > 0)
          expect_pattern(checkers_[i].call<&Checker::echo>(pattern(count, 1)).get(), 1, 1,
                         "a tensor from the driver");
        if (checkers_.size() > 1)
          checkers_[i].call<&Checker::exchange_with>(checkers_[(i + 1) % checkers_.size()], count).get();
      }
    }
    if (own_gpus > 0 || checkers_.size() > 1) print_row("tensors in calls");
  }

  void join() {
    group_ = make_group(checkers_, GroupOptions().gpu().keep_order().timeout(std::chrono::minutes(2)));
    on_all<&Checker::join>(group_);
  }

  void check_operations() {
    on_all<&Checker::check_collectives>();
    print_row("collectives on " + std::to_string(checkers_.size()) + " ranks");
    on_all<&Checker::check_subgroups>();
    print_row("subgroups");
  }

  void print_bandwidth(std::int64_t bytes) {
    std::vector<Bandwidth> results;
    for (auto& rank : call_all<&Checker::measure>(bytes)) results = rank.get();
    for (const Bandwidth& one : results) {
      double algorithm = static_cast<double>(one.bytes) / one.seconds / 1e9;
      fmt::print("{}{:<15} {:10} bytes {:10.1f} us  algbw {:8.3f} GB/s  busbw {:8.3f} GB/s\n", kRowPrefix,
                 one.operation, one.bytes, one.seconds * 1e6, algorithm, algorithm * one.bus_factor);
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
      } catch (const ActorDied&) {
        if (rank != victim) throw;
        continue;
      }
      expect_blame(error, victim, rank, fmt::format("with seed {}", seed));
    }
    reform(victim);
  }

  void abort_kernels() {
    std::size_t victim = checkers_.size() - 1;
    on_all<&Checker::launch_stalled>(static_cast<int>(victim));
    auto start = std::chrono::steady_clock::now();
    Future<void> death = checkers_[victim].call<&Checker::die>();
    for (std::size_t rank = 0; rank < victim; ++rank) {
      auto error = checkers_[rank].call<&Checker::finish_stalled>();
      expect_blame(result_of(error, rank), victim, rank, "while the others' kernels were waiting");
    }
    double elapsed = milliseconds_since(start);
    wait_for_death(std::move(death));
    reform(victim);
    print_row("abort of waiting NCCL kernels",
              fmt::format("ok: {:.0f} ms after the loss of a rank", elapsed));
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
  void reform(std::size_t victim) {
    std::vector<Future<int>> formed;
    formed.reserve(checkers_.size());
    for (std::size_t rank = 0; rank < checkers_.size(); ++rank)
      formed.push_back(rank == victim ? checkers_[rank].call<&Checker::join>(group_)
                                      : checkers_[rank].call<&Checker::reform>());
    for (auto& rank : formed) rank.get();
    on_all<&Checker::check_collectives>();
  }

  template <class T>
  T result_of(Future<T>& call, std::size_t rank) {
    try {
      return call.get();
    } catch (const Failure& failure) {
      throw std::runtime_error(
          fmt::format("rank {} on node {}: {}", rank, nodes_[rank], failure.error().message));
    }
  }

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
    auto calls = call_all<Method>(arguments...);
    for (std::size_t rank = 0; rank < calls.size(); ++rank) result_of(calls[rank], rank);
  }

  std::vector<std::string> nodes_;
  std::vector<Handle<Checker>> checkers_;
  Group group_;
};

struct ChosenGpus {
  std::vector<std::string> nodes, node_of_each;
  int left_out = 0;
};

ChosenGpus choose_gpus(bool is_job) {
  ChosenGpus chosen;
  for (const NodeDescription& node : nodes())
    chosen.left_out += node.alive ? static_cast<int>(node.total.amount("gpu")) : 0;
  for (const NodeDescription& node : schedulable_nodes()) {
    int count = static_cast<int>((is_job ? node.total : node.free).amount("gpu"));
    if (count > 0) chosen.nodes.push_back(node.name);
    chosen.node_of_each.insert(chosen.node_of_each.end(), static_cast<std::size_t>(count), node.name);
    chosen.left_out -= count;
  }
  return chosen;
}

class ActorChecks {
 public:
  explicit ActorChecks(const ActorCheckOptions& options)
      : options_(options), gpus_(choose_gpus(options.is_job)) {}

  int run() {
    std::size_t count = gpus_.node_of_each.size();
    if (gpus_.left_out > 0)
      skip(fmt::format("{} GPUs", gpus_.left_out), "they are in use, or their nodes are drained");
    if (count == 0) {
      if (gpus_.left_out == 0 && device_driver() == nullptr)
        print_row("GPUs", "none: " + why_no_device_driver());
      return kNoGpu;
    }
    print_row("GPUs", fmt::format("{} on {}", count, fmt::join(gpus_.nodes, ", ")));
    check_operations();
    if (options_.is_job) return tools::kOk;
    if (options_.kills > 0 && count == 1) skip("killed ranks", "they need 2 GPUs");
    if (options_.kills > 0 && count > 1) check_recovery();
    print_row("GPU memory is released");
    for (const std::string& node : gpus_.nodes)
      print_row("GPU shares and CUDA IPC on " + node,
                "ok: the memory of a killed process " + check_sharing(node));
    return has_skipped_ ? kPartlySkipped : tools::kOk;
  }

 private:
  void skip(const std::string& check, const std::string& reason) {
    print_row(check, "skipped: " + reason);
    has_skipped_ = true;
  }

  void without_leaks(Session& session, const std::function<void()>& use_group) const {
    // The real libraries keep the code that they have loaded, which can be hundreds of megabytes.
    std::uint64_t allowance = is_emulated_ ? 0 : std::uint64_t{gpus_.node_of_each.size()} << 30;
    std::uint64_t free_before = session.free_memory();
    use_group();
    session.leave();
    session.expect_free_memory(free_before - std::min(allowance, free_before));
  }

  void check_operations() const {
    std::int64_t large = is_emulated_ ? 1 << 20 : 256 << 20;
    Session session(gpus_.node_of_each);
    without_leaks(session, [&] {
      auto start = std::chrono::steady_clock::now();
      session.join();
      print_row("NCCL initialization", fmt::format("ok: {:.0f} ms", milliseconds_since(start)));
      session.check_operations();
      for (std::int64_t bytes : {std::int64_t{4096}, large}) session.print_bandwidth(bytes);
    });
    if (!options_.is_job) {
      session.check_copies(large);
      if (!is_emulated_) session.check_kernel();
      session.check_calls();
    }
    session.end();
  }

  void in_new_group(const std::function<void(Session&)>& check) const {
    Session session(gpus_.node_of_each);
    without_leaks(session, [&] {
      session.join();
      check(session);
    });
    session.end();
  }

  void check_recovery() const {
    in_new_group([](Session& session) { session.abort_kernels(); });
    // Each restart of an actor doubles its backoff, so the actors are replaced after a few kills.
    auto kills_per_session = static_cast<unsigned>(3 * gpus_.node_of_each.size());
    for (unsigned done = 0; done < options_.kills;) {
      in_new_group([&](Session& session) {
        for (unsigned end = std::min(options_.kills, done + kills_per_session); done < end; ++done)
          session.kill_and_reform(options_.first_seed + done);
      });
    }
    print_row(fmt::format("killed ranks and re-forming: {}", options_.kills));
  }

  ActorCheckOptions options_;
  ChosenGpus gpus_;
  bool is_emulated_ = gpu_emulator::find_control() != nullptr;
  bool has_skipped_ = false;
};

}  // namespace

int run_actor_checks(const ActorCheckOptions& options) {
  try {
    Runtime runtime(tools::program_arguments().count, tools::program_arguments().values,
                    classes<Checker, Sharer>, RuntimeOptions().own_cluster(false));
    return ActorChecks(options).run();
  } catch (const std::exception& error) {
    throw tools::Failed(error.what());
  }
}

void host_actors(int argc, char** argv) { Runtime worker(argc, argv, classes<Checker, Sharer>); }

}  // namespace troupe::gpu_check
