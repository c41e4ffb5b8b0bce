// Fine-tunes or pretrains a language model on the cluster, as `troupe train` does.
//
//   troupe::Runtime runtime(argc, argv);
//   auto result = troupe::finetune::run({.model = "HuggingFaceTB/SmolLM2-135M-Instruct",
//                                        .data = {.files = {"train.jsonl"}},
//                                        .lora = troupe::finetune::LoraConfig{.rank = 8},
//                                        .steps = 100,
//                                        .output = "runs/assistant"});
//
// Requires libtorch 2.5 or later. Link troupe::finetune and troupe::torch. Any thread may call run(), which
// blocks. Errors: InvalidArgument, NotFound, AlreadyExists if another program trains in the output directory,
// std::filesystem::filesystem_error, and those of Trainer::run().
#pragma once

#include "troupe/finetune.h"
#include "troupe/torch_decoder/language_model.h"

namespace troupe::finetune {
namespace detail {

inline Backend linked_backend() {
  auto train = [](const train::Trainer& trainer, const ModelSpec& spec) {
    return trainer.run<LanguageModel>(spec);
  };
  return {TORCH_VERSION, at::Context::hasCUDART(), train};
}

}  // namespace detail

// Resumes from the checkpoints in the output directory, and prints the progress on standard output.
inline Result run(const Config& config) { return detail::run(config, detail::linked_backend()); }
// The same for a training file. For the overrides, see read_config().
inline Result run_file(const std::string& file, const std::vector<std::string>& overrides = {},
                       bool overwrite = false) {
  return detail::run_file(file, overrides, overwrite, detail::linked_backend());
}

}  // namespace troupe::finetune
