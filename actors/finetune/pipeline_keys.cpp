#include "actors/finetune/pipeline_keys.h"

#include <fmt/core.h>

#include "actors/data/records/source_sections.h"
#include "core/text/strings.h"

namespace troupe::finetune {
namespace {

Json value_as_written(const settings::Section& section, const char* key) {
  Json value = Json::parse(settings::to_json(settings::to_value(section.node(key))), nullptr, false);
  if (value.is_discarded())
    section.fail(fmt::format("{} must have only finite numbers", key), section.node(key));
  return value;
}

}  // namespace

detail::PipelineKeys read_pipeline_keys(const settings::Section& section, const DataConfig& config) {
  detail::PipelineKeys keys{section.file(), section.all(), data::read_tokenize_keys(section)};
  for (const char* key : data::kSourceKeys)
    if (section.has(key) && std::string_view(key) != "max_dropped_fraction")
      keys.written[key] = value_as_written(section, key);
  if (section.has("read"))
    (void)data::read_input_keys(section.section("read", "read"), {});  // This checks it.
  if (section.has("validation")) {
    if (config.validation_fraction || !config.validation_files.empty())
      section.fail("validation cannot be combined with validation_fraction or validation_files",
                   section.node("validation"));
    keys.validation = data::read_validation_keys(section);
  }
  for (const char* key : data::kTokenizeKeys) {
    bool is_in_config = text::is_one_of(key, {"packing", "loss"});
    if (!section.has(key) || is_in_config) continue;
    if (text::is_one_of(key, {"text", "messages", "prompt", "completion"}) &&
        config.format != DataFormat::automatic)
      section.fail(fmt::format("{} cannot be combined with format", key), section.node(key));
    keys.written[key] = value_as_written(section, key);
  }
  if (keys.tokenize.is_last_turn_only) keys.written["loss"] = "last_turn";
  return keys;
}

}  // namespace troupe::finetune
