// Describes the settings that determine the result, so that a resumed run can name those that changed. Pure.
#pragma once

#include <string>
#include <vector>

#include "actors/train/checkpoint/manifest.h"

namespace troupe::train {

SettingList list_settings(const Settings& settings, std::uint64_t dataset_size, bool has_lr_schedule);
// Returns one line for each changed setting. Settings that `before` does not have are ignored.
std::vector<std::string> describe_changes(const SettingList& before, const SettingList& now);

}  // namespace troupe::train
