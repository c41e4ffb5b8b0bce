// Usage: health_probe train|gang|busy|stall "NAME=VALUE..."
// The programs of the tests in this directory. Each prints its result as JSON.
#include <fmt/core.h>
#include <troupe/device.h>
#include <troupe/gang.h>
#include <troupe/group.h>
#include <troupe/text.h>
#include <troupe/train.h>
#include <troupe/troupe.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <random>
#include <thread>

#include "tests/train/torch/options.h"

namespace troupe::test {

namespace fs = std::filesystem;
using namespace std::chrono_literals;

[[gnu::noinline]] void wait_for_release() {
  while (!fs::exists("release")) std::this_thread::sleep_for(10ms);
}

// Moves its weights toward the mean of the samples' numbers.
class Mean : public train::Model {
 public:
  explicit Mean(const std::string& line)
      : options_(line), weights_(Tensor::zeros(DType::f32, {options_.number("size", 4)})) {}

  std::vector<train::Parameter> parameters() override { return {{"weights", weights_}}; }
  std::uint64_t samples() const override { return has_grown_ ? 70 : 60; }

  double gradients(const train::Batch& batch, const std::vector<Tensor>& sums) override {
    disturb(batch.step);
    if (options_.has("uses_gpu")) to_cpu(to_device(weights_, Device::cuda(0)));
    if (options_.has(
            "noisy")) {  // Every chunk of a checkpoint changes, and the file's size tells the progress.
      for (std::size_t i = 1; i < sums[0].span<float>().size(); i += 50)
        sums[0].span<float>()[i] = static_cast<float>((i * i + batch.step) % 1001);
      std::ofstream("steps", std::ios::app) << "..........";
    }
    double loss = 0;
    for (std::uint64_t sample : batch.samples) {
      float error = weights_.span<float>()[0] - static_cast<float>(sample) / 60;
      sums[0].span<float>()[0] += 2 * error;
      loss += error * error;
    }
    return loss;
  }

 private:
  void disturb(std::uint64_t step) {
    auto is_at = [&](const char* name) { return options_.has(name) && step == options_.number(name); };
    std::string node = context().node_name();
    std::this_thread::sleep_for(options_.number("ms") * (node == options_.text("slow") ? 1300us : 1000us));
    if (is_at("flip") && fs::create_directory("flipped")) weights_.span<float>()[1] += 1;
    has_grown_ |= is_at("grow");
    if (!is_at("hold")) return;
    std::ofstream("held-" + node + "-" + std::to_string(::getpid())).flush();
    wait_for_release();
  }

  Options options_;
  Tensor weights_;
  bool has_grown_ = false;
};

void run_training(const std::string& line) {
  Options options(line);
  train::Trainer trainer;
  std::uint32_t ranks = options.number("ranks", 2);
  trainer.ranks(ranks)
      .shards(ranks)
      .cpus(1)
      .gpus(options.number("gpus"))
      .batch_size(12)
      .steps(options.number("steps", 30))
      .adamw(0.02);
  trainer.checkpoint_dir(options.text("dir"))
      .peer_checkpoint_every(options.number("peers"))
      .require_topology(options.text("require"));
  if (options.has("every")) trainer.checkpoint_every(options.number("every"));
  if (options.has("noisy")) trainer.checkpoint_every(200ms).keep_checkpoints(1);
  if (options.has("spread")) trainer.spread();
  if (options.has("stall")) trainer.stall_alert_after(1ms);
  if (options.has("slow")) trainer.replace_straggler_after(1ms);
  if (options.has("until_stop"))
    trainer.report_every(10, [](std::int64_t, const train::Metrics&) { return !fs::exists("stop"); });
  std::string nodes;
  trainer.on_progress([&](const train::Progress& progress) {
    std::string now;
    for (const train::RankView& rank : progress.ranks) now += rank.node;
    if (std::exchange(nodes, now) != now) std::fprintf(stderr, "the ranks are on %s\n", now.c_str());
    if (!progress.slow.empty()) std::fprintf(stderr, "%s\n", progress.slow.c_str());
  });
  train::Result result = trainer.run<Mean>(line);
  std::printf("{\"weight\": %.9g, \"nodes\": \"%s\"}\n", result.parameters.at(0).value.span<const float>()[0],
              nodes.c_str());
}

class Member {
 public:
  void wait() { wait_for_release(); }
  std::string surroundings() {
    cpu_set_t cpus;
    ::sched_getaffinity(0, sizeof cpus, &cpus);
    const char* devices = std::getenv("CUDA_VISIBLE_DEVICES");
    return "{\"gpus\": " + text::quote_json(devices != nullptr ? devices : "") +
           ", \"cpus\": " + std::to_string(CPU_COUNT(&cpus)) + "}";
  }
  int join(const Group& group) {
    group_ = group;
    group_.join().get();
    return group_.rank();
  }
  // Returns the error, with its causes. The fault replaces the last operation.
  std::string reduce(int count, const std::string& fault) {
    Tensor tensor = Tensor::zeros(DType::f32, {8});
    try {
      for (int i = 0; i < count; ++i) group_.all_reduce(tensor).get();
      if (fault == "other") group_.broadcast(tensor, 0).get();
      if (fault == "hang") wait_for_release();
      if (fault == "die") std::raise(SIGKILL);
      if (fault == "stop") std::raise(SIGSTOP);
      if (fault.empty()) group_.all_reduce(tensor).get();
    } catch (const Failure& failure) {
      return failure.error().describe();
    }
    return "";
  }

 private:
  Group group_;
};

}  // namespace troupe::test

template <>
inline constexpr auto troupe::actor<troupe::test::Member> =
    troupe::describe<troupe::test::Member>("Member")
        .methods<&troupe::test::Member::wait, &troupe::test::Member::surroundings,
                 &troupe::test::Member::join, &troupe::test::Member::reduce>();

namespace troupe::test {

void run_gang(const Options& options) {
  PlacementGroup gang(static_cast<int>(options.number("size", 2)),
                      Bundle().cpus(1).gpus(options.number("gpus")),
                      PlacementGroupOptions()
                          .require_topology(options.text("require"))
                          .exclude_node(options.text("exclude")));
  std::vector<std::string> nodes = gang.placed().get();
  std::vector<Handle<Member>> members;
  // Neighbors in this list are in different halves of the gang.
  auto bundle_of = [&](int i) { return i / 2 + i % 2 * ((gang.size() + 1) / 2); };
  members.reserve(nodes.size());
  for (int i = 0; i < gang.size(); ++i) members.push_back(spawn<Member>(gang.bundle(bundle_of(i))));
  Group group = make_group(members);
  std::vector<Future<int>> ranks;
  ranks.reserve(members.size());
  for (auto& member : members) ranks.push_back(member.call<&Member::join>(group));
  std::string by_rank(nodes.size(), ' ');
  for (int i = 0; i < gang.size(); ++i) by_rank.at(ranks[i].get()) = nodes[bundle_of(i)].front();
  std::printf("{\"nodes\": \"%s\", \"first\": %s}\n", by_rank.c_str(),
              members[0].call<&Member::surroundings>().get().c_str());
}

// One of three or four ranks misbehaves. Prints the error of the next rank.
void run_stall(const std::string& fault, unsigned seed) {
  std::mt19937 random(seed);
  std::vector<Handle<Member>> members(3 + random() % 2);
  std::size_t culprit = random() % members.size();
  auto healthy_operations = static_cast<int>(random() % 20);
  for (auto& member : members) member = spawn<Member>(ActorOptions().on_failure([](const ActorFailure&) {}));
  Group group = make_group(members, GroupOptions().keep_order().timeout(3s));
  std::vector<Future<int>> joined;
  joined.reserve(members.size());
  for (auto& member : members) joined.push_back(member.call<&Member::join>(group));
  for (auto& rank : joined) rank.get();
  std::vector<Future<std::string>> errors;
  errors.reserve(members.size());
  for (std::size_t i = 0; i < members.size(); ++i)
    errors.push_back(members[i].call<&Member::reduce>(healthy_operations, i == culprit ? fault : ""));
  // One write keeps the line whole beside the log.
  std::string line = fmt::format("{{\"fault\": \"{}\", \"culprit\": {}, \"error\": {}}}\n", fault, culprit,
                                 text::quote_json(errors[(culprit + 1) % errors.size()].get()));
  if (::write(STDOUT_FILENO, line.data(), line.size()) < 0) std::abort();
  for (auto& member : members) (void)member.kill();
}

}  // namespace troupe::test

int main(int argc, char** argv) try {
  using namespace troupe::test;
  troupe::Runtime runtime(argc, argv, troupe::classes<Member>);
  std::string command = argc > 1 ? argv[1] : "";
  std::string line = argc > 2 ? argv[2] : "";
  if (command == "train") run_training(line);
  if (command == "gang") run_gang(Options(line));
  if (command == "busy")
    troupe::spawn<Member>(troupe::ActorOptions().name("busy")).call<&Member::wait>().get();
  std::vector<std::jthread> runs;
  for (unsigned i = 0; command == "stall" && i < Options(line).number("runs"); ++i) {
    for (const char* fault : {"skip", "other", "hang", "die", "stop"})
      runs.emplace_back(run_stall, fault, std::size_t{5} * Options(line).number("seed") + runs.size());
  }
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 1;
}
