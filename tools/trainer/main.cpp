// troupe-train FILE [--overwrite] [KEY=VALUE...]: the program that `troupe train` starts.
#include <torch/version.h>
#include <troupe/nodes.h>
#include <troupe/runtime.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

#include "libtorch.h"
#include "rank_model.h"

int main(int argc, char** argv) {
  ::setenv("TROUPE_DATA_WITHOUT_TORCH", "1", 1);  // The Python workers run no code of the user.
  try {
    troupe::trainer::select_python();
    troupe::Runtime runtime(argc, argv);
    if (argc < 2) {
      std::fputs("usage: troupe-train FILE [--overwrite] [KEY=VALUE...]\n", stderr);
      return 2;
    }
    troupe::trainer::require_torch();
    std::vector<std::string> overrides(argv + 2, argv + argc);
    bool overwrites = std::erase(overrides, "--overwrite") > 0;
    bool has_gpus = std::ranges::any_of(troupe::schedulable_nodes(),
                                        [](const auto& node) { return node.total.amount("gpu") > 0; });
    auto [config, options] = troupe::finetune::read_training_file(argv[1], overrides, has_gpus);
    config.overwrite = overwrites;
    auto train = [](const troupe::train::Trainer& trainer, const troupe::finetune::detail::ModelSpec& spec) {
      return trainer.run<troupe::trainer::RankModel>(spec);
    };
    // Each rank checks whether the libtorch of its node has CUDA.
    troupe::finetune::detail::run(config, {TORCH_VERSION, true, train}, options);
    return 0;
  } catch (const troupe::Failure& failure) {
    std::fprintf(stderr, "troupe train: %s\n", failure.error().message.c_str());
  } catch (const std::exception& error) {
    std::fprintf(stderr, "troupe train: %s\n", error.what());
  }
  return 1;
}
