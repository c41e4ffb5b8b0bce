// Usage: trainee [NAME=VALUE]... Runs troupe::train. The exit status is 3 if the library throws.
//
//   how, pause                                              the model: faulty_model.h
//   ranks, most, cpus, batch, epochs, spike, seed           the trainer
//   accumulate, timeout, every, `folder`                    the trainer
//   in=DIR         changes to this directory first
//   until=FILE     reports after each epoch, and stops when the file exists
//   kill=STEP      kills the first rank in the report of that step
//   sweep=DIR      trains as the trials of a sweep
//   bind=PATH      only binds a name, which must be new, to a blob and lists the names
#include <troupe/blob.h>
#include <troupe/runtime.h>
#include <troupe/sweep.h>

#include <algorithm>
#include <cinttypes>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <map>

#include "tests/train/faulty_model.h"

namespace {

namespace train = troupe::train;
using troupe::test::FaultyModel;
using Words = std::map<std::string, std::string>;

void show(const train::Progress& now) {
  std::printf("step %" PRIu64, now.step);
  for (const train::RankView& rank : now.ranks) std::printf(" %s", rank.node.c_str());
  std::printf("\n");
  std::fflush(stdout);
}

void kill_and_wait(int process) {
  ::kill(process, SIGKILL);
  while (::kill(process, 0) == 0) ::usleep(10'000);
}

void train_once(Words& words) {
  auto number = [&](const char* name, std::uint32_t usual) {
    return words[name].empty() ? usual : static_cast<std::uint32_t>(std::stoul(words[name]));
  };
  auto trainer = train::Trainer().ranks(number("ranks", 3), number("most", 0)).spread().sgd(0.1);
  trainer.cpus(words["cpus"].empty() ? 0.25 : std::stod(words["cpus"]))
      .rollback_on_loss_spike(number("spike", 0));
  trainer.batch_size(number("batch", FaultyModel::kBatch))
      .epochs(number("epochs", 15))
      .seed(number("seed", 1));
  trainer.gradient_accumulation(number("accumulate", 1));
  if (words.contains("timeout")) trainer.step_timeout(std::chrono::seconds(number("timeout", 0)));
  if (words.contains("every")) trainer.checkpoint_every(number("every", 0));
  int first = 0;  // The process ID of rank 0.
  if (!words["until"].empty())
    trainer.report_every(FaultyModel::kSamples / FaultyModel::kBatch,
                         [&](std::int64_t step, const train::Metrics&) {
                           if (step == number("kill", 0) && first > 0) kill_and_wait(first);
                           return !std::filesystem::exists(words["until"]);
                         });
  trainer.checkpoint_dir(words["folder"]).on_progress([&](const train::Progress& now) {
    first = now.ranks[0].pid;
    show(now);
  });
  auto outcome = trainer.run<FaultyModel>(words["how"], words["folder"], number("pause", 0));
  double slope = outcome.parameters[0].value.span<float>()[0];
  auto seen = outcome.parameters[1].value.span<float>();
  auto [min, max] = std::minmax_element(seen.begin(), seen.end());
  std::printf("slope=%.2f steps=%" PRIu64 " seen=%g..%g bits=%a loss=%a\n", slope, outcome.step, *min, *max,
              outcome.parameters[2].value.span<float>()[0], outcome.loss);
}

void try_rate(troupe::sweep::Trial& trial) {
  auto trainer =
      train::Trainer().ranks(2).steps(90).sgd(trial.get<double>("rate"), 0).checkpoint_dir(trial.directory());
  trainer.report_every(10, [&](auto step, const auto& values) { return trial.report(step, values); });
  trainer.run<FaultyModel>("", "", 0U);
}

void sweep(const std::string& directory) {
  troupe::sweep::Sweep rates;
  rates.values("rate", {0.1, 0.01, 0.005, 0.004, 0.003, 0.002, 0.001, 0.0005})
      .searcher("grid")
      .minimize("error");
  auto outcome =
      rates.set("troupe.stopping", "{type: asha, min: 10, max: 90}").directory(directory).run<&try_rate>();
  std::printf("trials=%u failed=%u stopped=%u best=%s\n", outcome.trials, outcome.failed, outcome.stopped,
              outcome.best.parameters.c_str());
}

void bind_name(const std::string& place) {
  troupe::Blobs blobs(place);
  blobs.bind("some/name", blobs.add("bytes"), "");
  for (const auto& one : blobs.list("some")) std::printf("%s\n", one.first.c_str());
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  Words words;
  for (int i = 1; i < argc; ++i) {
    std::string word = argv[i];
    words[word.substr(0, word.find('='))] = word.substr(word.find('=') + 1);
  }
  try {
    if (words.contains("in")) std::filesystem::current_path(words["in"]);
    if (words.contains("sweep"))
      sweep(words["sweep"]);
    else if (words.contains("bind"))
      bind_name(words["bind"]);
    else
      train_once(words);
    return 0;
  } catch (const train::CheckpointError& error) {
    std::printf("failed: %s; the result has slope %.2f\n", error.what(),
                error.result().parameters[0].value.span<float>()[0]);
    return 3;
  } catch (const std::exception& error) {
    std::printf("failed: %s\n", error.what());
    return 3;
  }
}
