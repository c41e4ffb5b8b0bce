// troupe-train FILE [--overwrite] [KEY=VALUE...]: the program that `troupe train` starts.
#include <torch/version.h>
#include <troupe/runtime.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

#include "libtorch.h"
#include "rank_model.h"

int main(int argc, char** argv) {
  ::setenv("TROUPE_DATA_WITHOUT_TORCH", "1", 1);  // Tokenizers load faster without it.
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
    auto train = [](const troupe::train::Trainer& trainer, const troupe::finetune::detail::ModelSpec& spec) {
      return trainer.run<troupe::trainer::RankModel>(spec);
    };
    // Each rank checks whether the libtorch of its node has CUDA.
    troupe::finetune::detail::run_file(argv[1], overrides, overwrites, {TORCH_VERSION, true, train});
    return 0;
  } catch (const troupe::Failure& failure) {
    std::fprintf(stderr, "troupe train: %s\n", failure.error().message.c_str());
  } catch (const std::exception& error) {
    std::fprintf(stderr, "troupe train: %s\n", error.what());
  }
  return 1;
}
