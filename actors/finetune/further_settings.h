// The settings of a training file for which the released structs have no member.
//
// Any thread. Errors: InvalidArgument, which names the line.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/data/records/file_sections.h"
#include "actors/finetune/io/files.h"
#include "troupe/finetune.h"

namespace troupe::finetune {

struct FurtherSettings {
  Json written = Json::object();  // Their keys and values, as in the file.
  train::Trainer trainer = {};    // It has the options that the run only passes on.
  data::TokenizeSettings tokenize = {};
  // The section `data` as a pipeline file would have it, with absolute paths. It is null without a file.
  settings::YamlNode source = {};
  std::string file = {};
  std::optional<data::SplitOptions> validation = {};
  std::string checkpoint_dir = {};
  std::string output_url = {};  // If the output is in S3, Config::output is a local working directory.
  std::uint32_t max_ranks = 0;
  double fractional_epochs = 0;  // Config::epochs is this number, rounded up.
  double warmup_ratio = 0, min_lr = 0, lr_factor = 1;
  std::optional<double> sgd_momentum = {};  // Without it, the optimizer is AdamW.
  bool drops_last = false, writes_tensorboard = true;
  bool sets_ranks = false;  // Whether the file has parallel.ranks or parallel.max_ranks.
};

// Returns `keys` and the further keys of a section, such as "optimizer". The top level has the name "".
std::vector<const char*> with_further_keys(std::string_view section, std::vector<const char*> keys);
// `config` has the other settings of the file. The paths in `top` must be resolved.
FurtherSettings read_further_settings(const settings::Section& top, const Config& config);
// These say whether a key has a value that Config cannot hold.
bool has_fractional_epochs(const settings::Section& top);
bool has_checkpoint_duration(const settings::Section& top);

}  // namespace troupe::finetune
