// The steps of a pipeline file or a training file.
#include <fmt/core.h>

#include <functional>
#include <limits>

#include "actors/data/read/record_json.h"
#include "actors/data/records/file_sections.h"
#include "core/text/strings.h"
#include "troupe/errors.h"

namespace troupe::data {
namespace {

using settings::Section;
using NodeKind = settings::YamlNode::Kind;

// Appends one step to a pipeline. Its errors, unlike those of a Section, do not name the file.
using AddStep = std::function<Records(const Records&)>;

constexpr std::int64_t kMaxCount = std::numeric_limits<std::int64_t>::max();

Record json_of(const settings::YamlNode& node) {
  return parse_json(settings::to_json(settings::to_value(node)));
}

std::string required_text(const Section& section, const char* key) {
  std::string text = section.text(key);
  if (text.empty()) section.fail(fmt::format("{} is required", key));
  return text;
}

std::vector<Record> values_of(const Section& section, const char* key) {
  if (section.all().find(key) == nullptr) return {};
  const settings::YamlNode& node = section.node(key);
  std::vector<Record> values;
  for (const settings::YamlNode& item : node.kind == NodeKind::list ? node.items : std::vector{node}) {
    values.push_back(json_of(item));
    // YAML reads the language code no as false.
    if (values.back().is_boolean()) values.emplace_back(item.text);
  }
  return values;
}

// A limit is a number, unless it starts like a date or a time.
Record limit_of(const Section& filter, const char* key) {
  const settings::YamlNode& node = filter.node(key);
  const std::size_t digits = node.text.find_first_not_of("0123456789");
  if (digits != std::string::npos && (digits == 4 || digits == 2) &&
      node.text[digits] == (digits == 4 ? '-' : ':'))
    return node.text;
  (void)filter.number(key);  // This checks it.
  return json_of(node);
}

AddStep read_condition(const Section& filter) {
  filter.expect(
      {"field", "min", "max", "min_length", "max_length", "one_of", "none_of", "python", "arguments"});
  FieldCondition condition{required_text(filter, "field")};
  if (filter.has("min_length")) condition.min_length = filter.integer("min_length", 0, 0, kMaxCount);
  if (filter.has("max_length")) condition.max_length = filter.integer("max_length", 0, 0, kMaxCount);
  condition.one_of = values_of(filter, "one_of");
  condition.none_of = values_of(filter, "none_of");
  return [condition, min = limit_of(filter, "min"), max = limit_of(filter, "max")](auto& in) {
    return in.filter(condition, min, max);
  };
}

AddStep read_sample(const Section& step) {
  if (step.node("sample").text.find('.') != std::string::npos)
    step.fail(fmt::format("sample must be a count, got {0}; for a share, write {{fraction: {0}}}",
                          step.text("sample")));
  if (step.node("sample").kind != NodeKind::map)
    return [count = step.integer("sample", 0, 1, kMaxCount)](auto& in) { return in.sample(count); };
  Section sample = step.section("sample", "sample");
  sample.expect({"count", "fraction", "seed"});
  if (sample.has("count") == sample.has("fraction")) sample.fail("sample requires either count or fraction");
  std::uint64_t seed = seed_of(sample);
  if (auto fraction = sample.number("fraction"))
    return [=](auto& in) { return in.sample_fraction(*fraction, seed); };
  return
      [seed, count = sample.integer("count", 0, 1, kMaxCount)](auto& in) { return in.sample(count, seed); };
}

AddStep read_shuffle(const Section& step) {
  if (!step.has("shuffle")) return [](auto& in) { return in.shuffle(); };
  if (step.node("shuffle").kind != NodeKind::map)
    step.fail("shuffle takes no value, or a mapping such as {seed: 42}");
  Section shuffle = step.section("shuffle", "shuffle");
  shuffle.expect({"seed"});
  return [seed = seed_of(shuffle)](auto& in) { return in.shuffle(seed); };
}

AddStep read_sort(const Section& step) {
  const settings::YamlNode& list = step.node("sort");
  std::vector<SortKey> keys;
  for (const settings::YamlNode& node : list.kind == NodeKind::list ? list.items : std::vector{list}) {
    if (node.kind == NodeKind::scalar) {
      keys.push_back({node.text});
      continue;
    }
    Section key(node, step.file(), "a key of sort");
    key.expect({"field", "descending"});
    keys.push_back({required_text(key, "field"), key.boolean("descending", false)});
  }
  return [keys](auto& in) { return in.sort(keys); };
}

// Accepts "FILE.py:NAME" or a mapping with the key python.
PythonFunction function_of(const Section& step, const std::string& verb) {
  if (step.node(verb).kind == NodeKind::scalar) return {settings::expand_home(step.node(verb).text)};
  Section function = step.section(verb, verb);
  if (verb == "map_batches")
    function.expect({"python", "arguments", "batch_size", "batch_format", "concurrency", "cpus", "gpus"});
  else
    function.expect({"python", "arguments"});
  return {settings::expand_home(required_text(function, "python")), mapping_of(function, "arguments")};
}

BatchOptions batch_options_of(const Section& step) {
  BatchOptions options;
  if (step.node("map_batches").kind != NodeKind::map) return options;
  Section pool = step.section("map_batches", "map_batches");
  options.batch_size = pool.integer("batch_size", static_cast<std::int64_t>(options.batch_size), 1, 1 << 24);
  options.concurrency = pool.integer("concurrency", 1, 1, 1 << 16);
  options.cpus = pool.number("cpus", options.cpus);
  options.gpus = pool.number("gpus", options.gpus);
  return options;
}

AddStep read_deduplicate(const Section& step) {
  auto exact = [](const std::string& field) { return [field](auto& in) { return in.deduplicate(field); }; };
  if (step.node("deduplicate").kind != NodeKind::map) return exact(step.text("deduplicate"));
  Section options = step.section("deduplicate", "deduplicate");
  options.expect({"field", "similarity", "words"});
  std::string field = options.text("field");
  if (!options.has("similarity") && !options.has("words")) return exact(field);
  double similarity = options.number("similarity", 0.8);
  auto words = static_cast<std::uint32_t>(options.integer("words", 3, 1, 1000));
  return [=](auto& in) { return in.deduplicate(field, similarity, words); };
}

AddStep read_pairs(const Section& section, bool is_cast) {
  std::vector<std::pair<std::string, std::string>> pairs;
  for (const auto& [key, value] : section.all().pairs) {
    const char* field = key.text.c_str();
    pairs.emplace_back(field, is_cast ? section.choice(field, {"int", "float", "bool", "string"})
                                      : required_text(section, field));
  }
  return [=](Records records) {
    for (const auto& [field, value] : pairs) {
      auto numeric = value == "int" ? FieldType::integer : FieldType::number;
      auto type = value == "bool" ? FieldType::boolean : value == "string" ? FieldType::string : numeric;
      records = is_cast ? records.cast(field, type) : records.rename(field, value);
    }
    return records;
  };
}

AddStep read_step(const Section& step) {
  step.expect({"select", "drop", "rename", "cast", "filter", "map", "flat_map", "map_batches", "normalize",
               "deduplicate", "take", "to_messages", "shuffle", "sample", "sort"});
  if (step.all().pairs.size() != 1)
    step.fail("each step must have exactly one key; start each step with a hyphen");
  const std::string& verb = step.all().pairs[0].first.text;
  if (verb == "select") return [fields = step.texts("select")](auto& in) { return in.select(fields); };
  if (verb == "drop") return [fields = step.texts("drop")](auto& in) { return in.drop(fields); };
  if (verb == "rename" || verb == "cast") return read_pairs(step.section(verb, verb), verb == "cast");
  if (verb == "normalize")
    return [field = required_text(step, "normalize")](auto& in) { return in.normalize(field); };
  if (verb == "deduplicate") return read_deduplicate(step);
  if (verb == "shuffle") return read_shuffle(step);
  if (verb == "sample") return read_sample(step);
  if (verb == "sort") return read_sort(step);
  if (verb == "to_messages" && step.has("to_messages")) step.fail("to_messages takes no value");
  if (verb == "to_messages") return [](auto& in) { return in.to_messages(); };
  if (verb == "take")
    return [count = step.integer("take", 0, 1, kMaxCount)](auto& in) { return in.take(count); };
  if (verb == "filter" && step.node(verb).kind != NodeKind::scalar &&
      step.node(verb).find("python") == nullptr)
    return read_condition(step.section(verb, verb));
  PythonFunction function = function_of(step, verb);
  if (verb == "map") return [=](auto& in) { return in.python_map(function); };
  if (verb == "flat_map") return [=](auto& in) { return in.python_flat_map(function); };
  if (verb == "filter") return [=](auto& in) { return in.python_filter(function); };
  using enum BatchFormat;
  const auto format =
      step.node(verb).kind != NodeKind::map
          ? lists
          : choice_of(step.section(verb, verb), "batch_format", {"lists", "numpy", "pandas", "pyarrow"},
                      {lists, numpy, pandas, pyarrow});
  return [=, options = batch_options_of(step)](auto& in) {
    return in.python_map_batches(function, options, format);
  };
}

}  // namespace

Record mapping_of(const Section& section, const char* key) {
  return section.has(key) ? json_of(section.section(key, key).all()) : Record::object();
}

std::uint64_t seed_of(const Section& section) {
  return static_cast<std::uint64_t>(section.integer("seed", 0, 0, kMaxCount));
}

Records apply_steps(Records records, const Section& section, bool keeps_all) {
  const settings::YamlNode& steps = section.node("steps");
  if (steps.kind != NodeKind::list && steps.kind != NodeKind::null)
    section.fail("steps must be a list; start each step with a hyphen", steps);
  for (const settings::YamlNode& node : steps.items) {
    settings::YamlNode step = node;
    if (node.kind == NodeKind::scalar &&
        text::is_one_of(node.text, {"deduplicate", "shuffle", "to_messages"}))
      (void)step.at(node.text);  // A step without options becomes a mapping with an empty value.
    AddStep add = read_step(Section(step, section.file(), "a step"));
    if (keeps_all && text::is_one_of(step.pairs[0].first.text,
                                     {"filter", "deduplicate", "take", "sample", "shuffle", "sort"}))
      continue;
    try {
      records = add(records);
    } catch (const InvalidArgument& error) {
      section.fail(error.error().message, node);
    }
  }
  return records;
}

}  // namespace troupe::data
