#include "actors/serve/registry/triton_config.h"

#include <fmt/core.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "actors/serve/registry/text_proto.h"
#include "actors/support/checked.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

enum class FieldKind : unsigned char { text, integer, flag, message, only_speed, only_default };
enum class FieldCount : unsigned char { one, list, map };

struct ConfigField {
  std::string_view parent;  // The name of the enclosing field.
  std::string_view name;
  FieldKind kind;
  FieldCount count = FieldCount::one;
};

// Outputs have the fields of inputs, and both maps of a step have the same entries.
constexpr ConfigField kConfigFields[] = {
    {"", "name", FieldKind::text},
    {"", "platform", FieldKind::text},
    {"", "backend", FieldKind::text},
    {"", "default_model_filename", FieldKind::text},
    {"", "max_batch_size", FieldKind::integer},
    {"", "input", FieldKind::message, FieldCount::list},
    {"", "output", FieldKind::message, FieldCount::list},
    {"", "version_policy", FieldKind::message},
    {"", "instance_group", FieldKind::message, FieldCount::list},
    {"", "dynamic_batching", FieldKind::message},
    {"", "ensemble_scheduling", FieldKind::message},
    {"", "parameters", FieldKind::message, FieldCount::map},
    {"", "model_transaction_policy", FieldKind::message},
    {"", "optimization", FieldKind::only_speed},
    {"", "model_warmup", FieldKind::only_speed},
    {"", "response_cache", FieldKind::only_speed},
    {"", "metric_tags", FieldKind::only_speed},
    {"input", "name", FieldKind::text},
    {"input", "data_type", FieldKind::text},
    {"input", "format", FieldKind::text},
    {"input", "label_filename", FieldKind::text},
    {"input", "dims", FieldKind::integer, FieldCount::list},
    {"input", "reshape", FieldKind::message},
    {"input", "optional", FieldKind::flag},
    {"input", "allow_ragged_batch", FieldKind::flag},
    {"input", "is_shape_tensor", FieldKind::only_default},
    {"reshape", "shape", FieldKind::integer, FieldCount::list},
    {"version_policy", "latest", FieldKind::message},
    {"version_policy", "all", FieldKind::message},
    {"version_policy", "specific", FieldKind::message},
    {"latest", "num_versions", FieldKind::integer},
    {"specific", "versions", FieldKind::integer, FieldCount::list},
    {"instance_group", "name", FieldKind::text},
    {"instance_group", "kind", FieldKind::text},
    {"instance_group", "count", FieldKind::integer},
    {"instance_group", "gpus", FieldKind::only_speed},
    {"instance_group", "rate_limiter", FieldKind::only_speed},
    {"dynamic_batching", "max_queue_delay_microseconds", FieldKind::integer},
    {"dynamic_batching", "preferred_batch_size", FieldKind::only_speed},
    {"dynamic_batching", "preserve_ordering", FieldKind::only_speed},
    {"dynamic_batching", "priority_levels", FieldKind::only_speed},
    {"dynamic_batching", "default_priority_level", FieldKind::only_speed},
    {"dynamic_batching", "default_queue_policy", FieldKind::only_speed},
    {"dynamic_batching", "priority_queue_policy", FieldKind::only_speed},
    {"ensemble_scheduling", "step", FieldKind::message, FieldCount::list},
    {"step", "model_name", FieldKind::text},
    {"step", "model_version", FieldKind::integer},
    {"step", "input_map", FieldKind::message, FieldCount::map},
    {"step", "output_map", FieldKind::message, FieldCount::map},
    {"input_map", "key", FieldKind::text},
    {"input_map", "value", FieldKind::text},
    {"parameters", "key", FieldKind::text},
    {"parameters", "value", FieldKind::message},
    {"value", "string_value", FieldKind::text},
    {"model_transaction_policy", "decoupled", FieldKind::flag}};

class ConfigReader {
 public:
  ConfigReader(const std::string& file, std::vector<std::string>& skipped) : file_(file), skipped_(skipped) {}

  nlohmann::json read_message(const nlohmann::json& from, std::string_view parent,
                              const std::string& prefix) {
    if (parent == "output") parent = "input";
    if (parent == "output_map") parent = "input_map";
    nlohmann::json out = nlohmann::json::object();
    for (const auto& [name, values] : from.items()) {
      const ConfigField* field =
          std::ranges::find_if(kConfigFields, [&, &name = name](const ConfigField& known) {
            return known.parent == parent && known.name == name;
          });
      if (field == std::end(kConfigFields)) refuse(prefix + name);
      if (field->kind != FieldKind::only_speed)
        out[name] = read_field(*field, values, prefix + name);
      else if (std::ranges::find(skipped_, prefix + name) == skipped_.end())
        skipped_.push_back(prefix + name);
    }
    return out;
  }

 private:
  [[noreturn]] void refuse(const std::string& path) const {
    throw UnsupportedByTroupe(fmt::format("{}: {} is not supported", file_, path));
  }

  nlohmann::json read_field(const ConfigField& field, const nlohmann::json& values, const std::string& path) {
    if (field.count == FieldCount::one) {
      if (values.size() != 1) throw_invalid("{}: {} must have one value, got {}", file_, path, values.size());
      return read_value(field, values[0], path);
    }
    nlohmann::json out = field.count == FieldCount::list ? nlohmann::json::array() : nlohmann::json::object();
    for (const nlohmann::json& value : values) {
      nlohmann::json item = read_value(field, value, path);
      if (field.count == FieldCount::list)
        out.push_back(std::move(item));
      else if (item.contains("key") && item.contains("value"))
        out[item["key"].get<std::string>()] = item["value"];
      else
        throw_invalid("{}: each entry of {} must have a key and a value", file_, path);
    }
    return out;
  }

  nlohmann::json read_value(const ConfigField& field, const nlohmann::json& value, const std::string& path) {
    auto expect = [&](bool holds, const char* what) {
      if (!holds) throw_invalid("{}: {} must be {}, got {:.100}", file_, path, what, text::dump_json(value));
    };
    if (field.kind == FieldKind::text) expect(value.is_string(), "a string");
    if (field.kind == FieldKind::integer)
      expect(value.is_number_integer() && value >= -1 && value <= INT32_MAX,
             "an integer from -1 to 2147483647");
    if (field.kind == FieldKind::flag) expect(value.is_boolean(), "true or false");
    if (field.kind == FieldKind::only_default && value != false) refuse(path);
    if (field.kind != FieldKind::message) return value;
    expect(value.is_object(), "a message in braces");
    return read_message(value, field.name, path + ".");
  }

  const std::string& file_;
  std::vector<std::string>& skipped_;
};

}  // namespace

nlohmann::json read_triton_config(std::string_view text, const std::string& file,
                                  std::vector<std::string>& skipped) {
  nlohmann::json out = {{"name", ""},
                        {"max_batch_size", 0},
                        {"input", nlohmann::json::array()},
                        {"output", nlohmann::json::array()},
                        {"instance_group", nlohmann::json::array()},
                        {"parameters", nlohmann::json::object()}};
  out.update(
      ConfigReader(file, skipped).read_message(parse_text_proto(text::to_utf8(text, file), file), "", ""));
  return out;
}

}  // namespace troupe::serve
