// Trains a perceptron on the handwritten digits with four ranks on all nodes of the cluster. See README.md.
#include <signal.h>
#include <troupe/runtime.h>

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <string>

#include "network.h"

extern "C" const char kDigitsFile[];  // from the build

namespace {

namespace train = troupe::train;

struct Settings {
  std::string data = kDigitsFile, save, checkpoint, sync = "allreduce";
  std::uint64_t steps = 900, seed = 1, ranks = 4, most = 0;
  bool kill = false, kill_node = false, verify = false;
};

int usage(const std::string& problem) {
  std::fprintf(stderr, "%s%s%s", problem.empty() ? "" : "digits: ", problem.c_str(),
               problem.empty() ? "" : "\n");
  std::fprintf(
      stderr,
      "usage: digits [OPTIONS]\n"
      "  --data FILE       dataset (default: examples/data/digits.csv.gz)\n"
      "  --steps N         number of training steps (default: 900)\n"
      "  --seed N          random seed (default: 1)\n"
      "  --ranks N         number of ranks (default: 4)\n"
      "  --max-ranks N     maximum number of ranks, for elastic training (default: same as --ranks)\n"
      "  --sync MODE       gradient averaging: allreduce, or ps for a parameter server (default: allreduce)\n"
      "  --checkpoint DIR  checkpoint directory to save to and resume from (default: none)\n"
      "  --save FILE       output file for the trained network, for `troupe model push` (default: none)\n"
      "  --kill            kill one rank's process halfway through training\n"
      "  --kill-node       kill one node three quarters of the way through training\n"
      "  --verify          first train without failures, then check that the parameters are identical\n");
  return problem.empty() ? 0 : 2;
}

train::Result run(const Settings& settings, const std::string& title, bool kill, bool kill_node) {
  train::ProgressLine line(title);
  auto trainer =
      train::Trainer()
          .ranks(static_cast<std::uint32_t>(settings.ranks), static_cast<std::uint32_t>(settings.most))
          .cpus(0.25)
          .spread()
          .batch_size(200)
          .steps(settings.steps)
          .adamw(1e-3);
  trainer.seed(settings.seed).evaluate_every(std::max<std::uint64_t>(settings.steps / 12, 1));
  if (settings.sync == "ps") trainer.averaging(train::Averaging::parameter_server);
  if (title == "training") trainer.checkpoint_dir(settings.checkpoint);
  trainer.on_progress([&](const train::Progress& now) {
    line(now);
    const train::RankView& last = now.ranks.back();
    if (kill && now.step >= now.steps / 2) {
      kill = false;
      ::kill(last.pid, SIGKILL);
      line.note("killed a rank (" + last.node + ", process " + std::to_string(last.pid) + ")");
    }
    auto nodes = troupe::nodes();
    if (kill_node && now.step >= now.steps * 3 / 4 && nodes.size() > 1) {
      kill_node = false;
      ::kill(nodes.back().pid, SIGKILL);
      line.note("killed node " + nodes.back().name);
    }
  });
  return trainer.run<digits::Network>(settings.data, settings.seed);
}

bool same_bits(const train::Result& a, const train::Result& b) {
  return std::equal(a.parameters.begin(), a.parameters.end(), b.parameters.begin(),
                    [](auto& one, auto& other) {
                      return std::memcmp(one.value.data(), other.value.data(), one.value.nbytes()) == 0;
                    });
}

int run(const Settings& settings) {
  train::Result undisturbed;
  if (settings.verify) undisturbed = run(settings, "baseline", false, false);
  train::Result outcome = run(settings, "training", settings.kill, settings.kill_node);
  bool ok = !settings.verify || same_bits(undisturbed, outcome);
  if (!settings.save.empty()) digits::save(outcome.parameters, settings.save);
  std::printf("digits: %s accuracy=%.4f restarts=%u identical=%s\n", ok ? "ok" : "failed",
              outcome.evaluation[0].second, outcome.restarts,
              !settings.verify ? "not compared"
              : ok             ? "yes"
                               : "no");
  return ok ? 0 : 1;
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  Settings settings;
  for (int i = 1; i < argc; ++i) {
    std::string arg = argv[i], value = i + 1 < argc ? argv[i + 1] : "";
    if (arg == "--help") return usage("");
    if (arg == "--kill" || arg == "--kill-node" || arg == "--verify") {
      (arg == "--kill" ? settings.kill : arg == "--verify" ? settings.verify : settings.kill_node) = true;
      continue;
    }
    ++i;
    std::uint64_t* number = arg == "--steps"       ? &settings.steps
                            : arg == "--seed"      ? &settings.seed
                            : arg == "--ranks"     ? &settings.ranks
                            : arg == "--max-ranks" ? &settings.most
                                                   : nullptr;
    std::string* text = arg == "--save"         ? &settings.save
                        : arg == "--checkpoint" ? &settings.checkpoint
                        : arg == "--data"       ? &settings.data
                        : arg == "--sync"       ? &settings.sync
                                                : nullptr;
    if (text != nullptr && !value.empty())
      *text = value;
    else if (number != nullptr && !value.empty())
      *number = std::strtoull(value.c_str(), nullptr, 10);
    else
      return usage("unknown or incomplete option " + arg);
  }
  if (settings.sync != "allreduce" && settings.sync != "ps")
    return usage("--sync must be allreduce or ps, got " + settings.sync);
  if (settings.steps == 0) return usage("--steps must be at least 1");
  try {
    return run(settings);
  } catch (const std::exception& e) {
    std::fprintf(stderr, "digits: %s\n", e.what());
    return 1;
  }
}
