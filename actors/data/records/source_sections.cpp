// The inputs and splits of a pipeline file or a training file.
#include "actors/data/records/source_sections.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "actors/data/records/file_sections.h"

namespace troupe::data {
namespace {

namespace fs = std::filesystem;
using settings::Section;

// One dataset that the file produces.
struct Target {
  std::string name;
  std::string input_split;  // Empty for the whole input.
  bool is_one_of_several = false;
  bool is_reference = false;  // Of decontaminate, which needs all its records.
};

// What applies to all inputs of one dataset.
struct Context {
  Target target;
  std::optional<double> max_dropped_fraction;
  ChangeReadOptions change = std::identity();
};

ReadOptions read_options_of(const Section& source, const Context& context) {
  const Target& target = context.target;
  ReadOptions options;
  options.split(target.input_split.empty() ? source.text("split") : target.input_split);
  options.config(source.text("config"));
  if (context.max_dropped_fraction) options.max_dropped_fraction(*context.max_dropped_fraction);
  if (!source.has("read")) return options;
  Section read = source.section("read", "read");
  options = read_input_keys(read, options);
  fs::path bad_records = read.path("bad_records_path");
  if (!bad_records.empty() && target.is_one_of_several)
    bad_records.replace_extension(target.name + bad_records.extension().string());
  return options.bad_records_path(bad_records);
}

// Returns the records of the keys input or mix, after the key steps.
Records records_of(const Section& source, const Context& context) {
  if (source.has("input") == source.has("mix")) source.fail("set either input or mix");
  if (source.has("input"))
    return apply_steps(read_records(source.paths("input"), context.change(read_options_of(source, context))),
                       source, context.target.is_reference);
  if (source.has("read") || source.has("split") || source.has("config"))
    source.fail("with mix, set read, config and split in each of its inputs");
  Section mix = source.section("mix", "mix");
  mix.expect({"inputs", "repeat"});
  if (mix.node("inputs").items.empty()) mix.fail("inputs must be a list with at least one item");
  std::vector<MixInput> inputs;
  for (const settings::YamlNode& node : mix.node("inputs").items) {
    Section input(node, source.file(), "an input of mix");
    input.expect({"input", "weight", "config", "split", "read", "steps"});
    double weight = input.number("weight", 1);
    if (!(weight > 0)) input.fail(fmt::format("weight must be > 0, got {}", weight), input.node("weight"));
    inputs.push_back({records_of(input, context), weight});
  }
  return apply_steps(Records::mix(inputs, mix.boolean("repeat", false)), source);
}

class SplitReader {
 public:
  explicit SplitReader(const Section& top)
      : top_(top), max_dropped_fraction_(top.number("max_dropped_fraction")) {
    if (max_dropped_fraction_ && (*max_dropped_fraction_ < 0 || *max_dropped_fraction_ > 1))
      top.fail(fmt::format("max_dropped_fraction must be from 0 to 1, got {}", *max_dropped_fraction_),
               top.node("max_dropped_fraction"));
  }

  std::vector<NamedRecords> read() const {
    std::vector<Target> targets;
    if (!top_.has("split"))
      for (const std::string& split : input_splits()) targets.push_back({split, split});
    if (targets.empty())
      targets = {{top_.text("split") == "all" ? "train" : top_.text("split", "train"), ""}};
    if (targets.size() == 1 && top_.has("validation")) targets[0].name = "train";
    std::vector<NamedRecords> splits;
    for (Target& target : targets) {
      target.is_one_of_several = targets.size() > 1 || top_.has("validation");
      splits.push_back({target.name, records_of_split(target)});
    }
    if (top_.has("validation")) hold_out(splits);
    return cleaned(std::move(splits));
  }

  Records records_of_split(const Target& target, const ChangeReadOptions& change = std::identity()) const {
    Records records = records_of(top_, {target, max_dropped_fraction_, change});
    for (const std::string& path : top_.paths("depends_on")) records = records.depends_on_file(path);
    return records;
  }

  std::vector<NamedRecords> cleaned(std::vector<NamedRecords> splits) const {
    if (top_.has("decontaminate")) decontaminate(splits);
    return splits;
  }

 private:
  std::vector<std::string> input_splits() const {
    std::vector<std::string> places = top_.paths("input");
    if (places.size() != 1) return {};
    return read_options_of(top_, {{}, max_dropped_fraction_}).splits_of(places[0]);
  }

  void hold_out(std::vector<NamedRecords>& splits) const {
    auto train = std::ranges::find(splits, "train", &NamedRecords::name);
    if (train == splits.end() || std::ranges::count(splits, "validation", &NamedRecords::name) > 0)
      top_.fail(
          "validation requires an input with a train split and no validation split; select one with split",
          top_.node("validation"));
    RecordSplits sides = train->records.split(read_validation_keys(top_));
    train->records = sides.train;
    splits.insert(train + 1, {"validation", sides.validation});
  }

  // An item of `against` is a split, a path, or a mapping like an input of mix.
  std::pair<Records, std::string> reference_of(const settings::YamlNode& node,
                                               const std::vector<NamedRecords>& splits) const {
    if (node.kind != settings::YamlNode::Kind::scalar) {
      Section input(node, top_.file(), "an item of against");
      input.expect({"input", "field", "config", "split", "read", "steps"});
      return {records_of(input, {{}, max_dropped_fraction_}), input.text("field")};
    }
    auto split = std::ranges::find(splits, node.text, &NamedRecords::name);
    std::vector<std::string> names = input_splits();
    bool is_split = split != splits.end() || std::ranges::count(names, node.text) > 0;
    if (is_split &&
        (node.text.starts_with("train") || top_.text("split") == "all" || top_.text("split") == node.text))
      top_.fail(
          fmt::format("against must not name the split {}, which is part of the training data", node.text),
          node);
    if (std::ranges::count(names, node.text) > 0)
      return {records_of_split({node.text, node.text, true, true}), ""};
    if (is_split) return {split->records, ""};
    if (node.text.find_first_of("/.*~") == std::string::npos && !fs::exists(node.text))
      top_.fail(fmt::format("against must name a file or a split ({}), got \"{}\"", fmt::join(names, ", "),
                            node.text),
                node);
    return {read_records(settings::expand_home(node.text)), ""};
  }

  static bool is_for_training(const NamedRecords& split) { return split.name.starts_with("train"); }

  void decontaminate(std::vector<NamedRecords>& splits) const {
    Section section = top_.section("decontaminate", "decontaminate");
    section.expect({"against", "field", "similarity", "words"});
    const settings::YamlNode& against = section.node("against");
    std::vector<std::pair<Records, std::string>> references;
    for (const settings::YamlNode& node :
         against.kind == settings::YamlNode::Kind::list ? against.items : std::vector{against})
      if (node.kind != settings::YamlNode::Kind::null) references.push_back(reference_of(node, splits));
    if (references.empty())
      section.fail(
          "against must list the splits or files whose texts to remove from the training data, such as "
          "[test]");
    if (splits.size() > 1 && std::ranges::none_of(splits, is_for_training))
      section.fail("decontaminate requires a train split; select another one with split");
    DecontaminateOptions options{section.text("field")};
    options.similarity = section.number("similarity", options.similarity);
    options.words = static_cast<std::uint32_t>(section.integer("words", options.words, 1, 1000));
    for (NamedRecords& split : splits) {
      if (splits.size() > 1 && !is_for_training(split)) continue;
      for (const auto& [reference, field] : references) {
        options.reference_field = field;
        split.records = split.records.decontaminate(reference, options);
      }
    }
  }

  const Section& top_;
  std::optional<double> max_dropped_fraction_;
};

}  // namespace

std::vector<NamedRecords> read_splits(const Section& top) { return SplitReader(top).read(); }

Records read_source(const Section& top, const ChangeReadOptions& change) {
  return SplitReader(top).records_of_split({}, change);
}

std::vector<NamedRecords> apply_decontaminate(std::vector<NamedRecords> splits, const Section& top) {
  return SplitReader(top).cleaned(std::move(splits));
}

SplitOptions read_validation_keys(const Section& top) {
  if (top.node("validation").kind != settings::YamlNode::Kind::map)
    top.fail("validation must be a mapping such as {fraction: 0.1}", top.node("validation"));
  Section validation = top.section("validation", "validation");
  validation.expect({"fraction", "seed", "field"});
  return {validation.number("fraction", 0.01), seed_of(validation), validation.text("field")};
}

}  // namespace troupe::data
