// The keys of the section `data` that a training file shares with pipeline files.
//
// Any thread. Errors: InvalidArgument, which names the line.
#pragma once

#include <optional>
#include <string>

#include "actors/data/records/file_sections.h"
#include "actors/finetune/io/files.h"
#include "troupe/finetune.h"

namespace troupe::finetune {

struct detail::PipelineKeys {
  std::string file;
  settings::YamlNode source;  // The whole section, with absolute paths.
  data::TokenizeSettings tokenize;
  std::optional<data::SplitOptions> validation = {};
  Json written = Json::object();  // The keys for which DataConfig has no other member, as in the file.
};

// `config` has the other keys of the section.
detail::PipelineKeys read_pipeline_keys(const settings::Section& section, const DataConfig& config);

}  // namespace troupe::finetune
