// Makes the paths of a training file absolute. Those in the file are relative to its directory, and those of
// overrides to the current directory. Any thread. Errors: InvalidArgument.
#pragma once

#include <filesystem>
#include <string>

#include "actors/support/settings/section.h"

namespace troupe::finetune {

// The values of overrides have this line, by which their paths and their errors are recognized.
inline constexpr int kOverrideLine = 0;

std::filesystem::path resolve_path(const settings::Section& section, const settings::YamlNode& node);
// Changes the paths in the tree that are passed on as they are: checkpoint_dir and those of `data`.
void resolve_paths(settings::YamlNode& tree, const std::string& file);

}  // namespace troupe::finetune
