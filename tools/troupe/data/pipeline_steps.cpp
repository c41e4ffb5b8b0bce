// The steps of a pipeline file.
#include <fmt/core.h>

#include <limits>

#include "actors/data/read/record_json.h"
#include "tools/troupe/data/pipeline_file.h"
#include "troupe/errors.h"

namespace troupe::tools {
namespace {

using settings::Section;
using NodeKind = settings::YamlNode::Kind;

constexpr std::int64_t kMaxCount = std::numeric_limits<std::int64_t>::max();

data::Record json_of(const settings::YamlNode& node) {
  return data::parse_json(settings::to_json(settings::to_value(node)));
}

std::string required_text(const Section& section, const char* key) {
  std::string text = section.text(key);
  if (text.empty()) section.fail(fmt::format("{} is required", key));
  return text;
}

std::vector<data::Record> values_of(const Section& section, const char* key) {
  if (section.all().find(key) == nullptr) return {};
  const settings::YamlNode& node = section.node(key);
  std::vector<data::Record> values;
  for (const settings::YamlNode& item : node.kind == NodeKind::list ? node.items : std::vector{node}) {
    values.push_back(json_of(item));
    // YAML reads the language code no as false.
    if (values.back().is_boolean()) values.emplace_back(item.text);
  }
  return values;
}

data::FieldCondition condition_of(const Section& filter) {
  filter.expect(
      {"field", "min", "max", "min_length", "max_length", "one_of", "none_of", "python", "arguments"});
  data::FieldCondition condition{required_text(filter, "field"), filter.number("min"), filter.number("max")};
  if (filter.has("min_length")) condition.min_length = filter.integer("min_length", 0, 0, kMaxCount);
  if (filter.has("max_length")) condition.max_length = filter.integer("max_length", 0, 0, kMaxCount);
  condition.one_of = values_of(filter, "one_of");
  condition.none_of = values_of(filter, "none_of");
  return condition;
}

// Accepts "FILE.py:NAME" or a mapping with the key python.
data::PythonFunction function_of(const Section& step, const std::string& verb) {
  if (step.node(verb).kind == NodeKind::scalar) return {step.node(verb).text};
  Section function = step.section(verb, verb);
  if (verb == "map_batches")
    function.expect({"python", "arguments", "batch_size", "concurrency", "cpus", "gpus"});
  else
    function.expect({"python", "arguments"});
  return {required_text(function, "python"), mapping_of(function, "arguments")};
}

data::BatchOptions batch_options_of(const Section& step) {
  data::BatchOptions options;
  if (step.node("map_batches").kind != NodeKind::map) return options;
  Section pool = step.section("map_batches", "map_batches");
  options.batch_size = pool.integer("batch_size", static_cast<std::int64_t>(options.batch_size), 1, 1 << 24);
  options.concurrency = pool.integer("concurrency", 1, 1, 1 << 16);
  options.cpus = pool.number("cpus", options.cpus);
  options.gpus = pool.number("gpus", options.gpus);
  return options;
}

data::Records apply_deduplicate(const data::Records& records, const Section& step) {
  if (step.node("deduplicate").kind != NodeKind::map) return records.deduplicate(step.text("deduplicate"));
  Section options = step.section("deduplicate", "deduplicate");
  options.expect({"field", "similarity", "words"});
  if (!options.has("similarity") && !options.has("words")) return records.deduplicate(options.text("field"));
  return records.deduplicate(options.text("field"), options.number("similarity", 0.8),
                             static_cast<std::uint32_t>(options.integer("words", 3, 1, 1000)));
}

data::Records apply_to_pairs(data::Records records, const Section& pairs, bool is_cast) {
  for (const auto& [key, value] : pairs.all().pairs) {
    const char* field = key.text.c_str();
    if (!is_cast) {
      records = records.rename(field, required_text(pairs, field));
      continue;
    }
    std::string type = pairs.choice(field, {"int", "float", "bool", "string"});
    auto numeric = type == "int" ? data::FieldType::integer : data::FieldType::number;
    records = records.cast(field, type == "bool"     ? data::FieldType::boolean
                                  : type == "string" ? data::FieldType::string
                                                     : numeric);
  }
  return records;
}

data::Records apply_step(const data::Records& records, const Section& step) {
  step.expect({"select", "drop", "rename", "cast", "filter", "map", "flat_map", "map_batches", "normalize",
               "deduplicate", "take"});
  if (step.all().pairs.size() != 1)
    step.fail("each step must have exactly one key; start each step with a hyphen");
  const std::string& verb = step.all().pairs[0].first.text;
  if (verb == "select") return records.select(strings_of(step, "select"));
  if (verb == "drop") return records.drop(strings_of(step, "drop"));
  if (verb == "rename" || verb == "cast")
    return apply_to_pairs(records, step.section(verb, verb), verb == "cast");
  if (verb == "normalize") return records.normalize(required_text(step, "normalize"));
  if (verb == "deduplicate") return apply_deduplicate(records, step);
  if (verb == "take") return records.take(static_cast<std::uint64_t>(step.integer("take", 0, 1, kMaxCount)));
  if (verb == "map") return records.python_map(function_of(step, verb));
  if (verb == "flat_map") return records.python_flat_map(function_of(step, verb));
  if (verb == "map_batches")
    return records.python_map_batches(function_of(step, verb), batch_options_of(step));
  if (step.node(verb).kind == NodeKind::scalar || step.node(verb).find("python") != nullptr)
    return records.python_filter(function_of(step, verb));
  return records.filter(condition_of(step.section(verb, verb)));
}

}  // namespace

std::vector<std::string> strings_of(const Section& section, const char* key) {
  const settings::YamlNode& node = section.node(key);
  if (node.kind == NodeKind::null) return {};
  std::vector<std::string> strings;
  for (const settings::YamlNode& item : node.kind == NodeKind::list ? node.items : std::vector{node}) {
    if (item.kind != NodeKind::scalar)
      section.fail(fmt::format("{} must be a string or a list of strings", key), item);
    strings.push_back(item.text);
  }
  return strings;
}

data::Record mapping_of(const Section& section, const char* key) {
  return section.has(key) ? json_of(section.section(key, key).all()) : data::Record::object();
}

data::Records apply_steps(data::Records records, const Section& section) {
  const settings::YamlNode& steps = section.node("steps");
  if (steps.kind != NodeKind::list && steps.kind != NodeKind::null)
    section.fail("steps must be a list; start each step with a hyphen", steps);
  for (const settings::YamlNode& node : steps.items) {
    try {
      bool is_bare = node.kind == NodeKind::scalar && node.text == "deduplicate";
      records =
          is_bare ? records.deduplicate() : apply_step(records, Section(node, section.file(), "a step"));
    } catch (const InvalidArgument& error) {
      if (error.error().message.starts_with(section.file() + ":")) throw;
      section.fail(error.error().message, node);
    }
  }
  return records;
}

}  // namespace troupe::tools
