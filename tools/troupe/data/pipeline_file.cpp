#include "tools/troupe/data/pipeline_file.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>
#include <limits>

#include "actors/data/read/files.h"
#include "core/os/files.h"
#include "troupe/text.h"

namespace troupe::tools {
namespace {

namespace fs = std::filesystem;
using settings::Section;

// One dataset that the file produces.
struct Target {
  std::string name;
  std::string input_split;  // Empty for the whole input.
  bool is_one_of_several = false;
};

template <class Value>
Value choice_of(const Section& section, const char* key, std::initializer_list<const char*> names,
                std::initializer_list<Value> values) {
  return values.begin()[std::ranges::find(names, section.choice(key, names)) - names.begin()];
}

data::ReadOptions read_options_of(const Section& source, const Target& target) {
  using data::Format;
  data::ReadOptions options;
  options.split(source.text("split", target.input_split));
  if (!source.has("read")) return options;
  Section read = source.section("read", "read");
  read.expect({"format", "unit", "encoding", "quoting", "column_names", "strict", "skip_damaged_files",
               "bad_records_path"});
  options.format(choice_of(read, "format",
                           {"auto", "text", "jsonl", "csv", "parquet", "arrow", "webdataset", "wet"},
                           {Format::by_name, Format::text, Format::json_lines, Format::csv, Format::parquet,
                            Format::arrow, Format::webdataset, Format::wet}));
  options.unit(choice_of(read, "unit", {"line", "paragraph", "document"},
                         {data::Unit::line, data::Unit::paragraph, data::Unit::document}));
  options.quoting(choice_of(read, "quoting", {"auto", "standard", "none"},
                            {data::Quoting::automatic, data::Quoting::standard, data::Quoting::none}));
  options.encoding(read.text("encoding")).column_names(read.texts("column_names"));
  if (read.boolean("strict", false)) options.strict();
  if (read.boolean("skip_damaged_files", false)) options.skip_damaged_files();
  fs::path bad_records = read.text("bad_records_path");
  if (!bad_records.empty() && target.is_one_of_several)
    bad_records.replace_extension(target.name + bad_records.extension().string());
  return options.bad_records_path(bad_records);
}

data::Records source_of(const Section& source, const Target& target) {
  if (source.has("input") == source.has("mix")) source.fail("set either input or mix");
  if (source.has("input")) return data::read_records(source.texts("input"), read_options_of(source, target));
  if (source.has("read") || source.has("split"))
    source.fail("with mix, set read and split in each of its inputs");
  Section mix = source.section("mix", "mix");
  mix.expect({"inputs", "repeat"});
  if (mix.node("inputs").items.empty()) mix.fail("inputs must be a list with at least one item");
  std::vector<data::MixInput> inputs;
  for (const settings::YamlNode& node : mix.node("inputs").items) {
    Section input(node, source.file(), "an input of mix");
    input.expect({"input", "weight", "split", "read", "steps"});
    double weight = input.number("weight", 1);
    if (!(weight > 0)) input.fail(fmt::format("weight must be > 0, got {}", weight), input.node("weight"));
    inputs.push_back({apply_steps(source_of(input, target), input), weight});
  }
  return data::Records::mix(inputs, mix.boolean("repeat", false));
}

std::vector<Target> targets_of(const Section& top) {
  std::vector<std::string> places = top.texts("input");
  std::vector<Target> targets;
  if (places.size() == 1 && !top.has("split"))
    for (const std::string& split : data::find_splits(places[0])) targets.push_back({split, split});
  if (targets.empty()) targets = {{top.text("split", "train"), ""}};
  if (top.has("validation")) {
    if (targets.size() == 1) targets[0].name = "train";
    auto train = std::ranges::find(targets, "train", &Target::name);
    if (train == targets.end() || std::ranges::count(targets, "validation", &Target::name) > 0)
      top.fail(
          "validation requires an input with a train split and no validation split; select one with split",
          top.node("validation"));
    targets.insert(train + 1, {"validation", train->input_split});
  }
  for (Target& target : targets) target.is_one_of_several = targets.size() > 1;
  return targets;
}

data::Records records_of(const Section& top, const Target& target) {
  data::Records records = apply_steps(source_of(top, target), top);
  for (const std::string& path : top.texts("depends_on")) records = records.depends_on_file(path);
  if (!top.has("validation") || (target.name != "train" && target.name != "validation")) return records;
  Section validation = top.section("validation", "validation");
  validation.expect({"fraction", "seed", "field"});
  auto seed =
      static_cast<std::uint64_t>(validation.integer("seed", 0, 0, std::numeric_limits<std::int64_t>::max()));
  data::RecordSplits splits =
      records.split({validation.number("fraction", 0.01), seed, validation.text("field")});
  return target.name == "train" ? splits.train : splits.validation;
}

// The value is the template itself if it has Jinja syntax, and otherwise the name of its file.
std::string chat_template_of(const Section& tokenize) {
  std::string value = tokenize.text("chat_template");
  if (value.empty() || value.find('{') != std::string::npos) return value;
  auto content = read_file(value);
  if (!content || content->empty())
    tokenize.fail(
        fmt::format("chat_template must be a Jinja template or a file that has one, got \"{}\"", value),
        tokenize.node("chat_template"));
  return text::to_utf8(*content);
}

data::TokenizeOptions tokenize_options_of(const Section& section) {
  section.expect({"tokenizer", "length", "packing", "overflow", "text", "messages", "prompt", "completion",
                  "chat_template", "template_arguments", "loss", "append_eos", "keep"});
  for (const char* key : {"tokenizer", "length"})
    if (!section.has(key)) section.fail(fmt::format("tokenize requires the key {}", key));
  data::TokenizeOptions options{section.text("tokenizer"),
                                static_cast<std::uint32_t>(section.integer("length", 0, 1, 1 << 24))};
  options.packing = choice_of(section, "packing", {"none", "best_fit", "concatenate"},
                              {data::Packing::none, data::Packing::best_fit, data::Packing::concatenate});
  options.overflow =
      choice_of(section, "overflow", {"truncate", "truncate_left", "drop"},
                {data::Overflow::truncate, data::Overflow::truncate_left, data::Overflow::drop});
  if (section.has("overflow") && options.packing == data::Packing::concatenate)
    section.fail("overflow has no effect with the packing concatenate, which splits long records",
                 section.node("overflow"));
  options.text = section.text("text");
  options.messages = section.text("messages");
  options.prompt = section.text("prompt");
  options.completion = section.text("completion");
  options.chat_template = chat_template_of(section);
  options.template_arguments = mapping_of(section, "template_arguments");
  options.loss_on_all_tokens = section.choice("loss", {"assistant", "all"}) == "all";
  if (section.has("append_eos")) options.append_eos = section.boolean("append_eos", false);
  options.keep = section.texts("keep");
  return options;
}

void read_output(const Section& section, PipelineFile& pipeline) {
  section.expect({"directory", "format", "shard_size"});
  pipeline.output_directory = section.text("directory");
  if (pipeline.output_directory.empty()) section.fail("output requires the key directory");
  std::string format = section.choice("format", {"parquet", "jsonl", "jsonl.gz"});
  data::WriteOptions& options = pipeline.output.emplace();
  options.format = format == "parquet" ? data::Format::parquet : data::Format::json_lines;
  options.gzip = format == "jsonl.gz";
  if (section.has("shard_size")) options.shard_size = static_cast<std::uint64_t>(section.bytes("shard_size"));
}

}  // namespace

PipelineFile parse_pipeline_file(const std::string& text, const std::string& file) {
  settings::YamlNode tree = settings::parse_yaml(text::to_utf8(text), file);
  Section top(tree, file, "the pipeline file");
  top.expect({"name", "input", "split", "read", "mix", "steps", "validation", "tokenize", "output", "python",
              "depends_on"});
  if (top.has("tokenize") == top.has("output"))
    top.fail("set either tokenize, for token rows, or output, for files of records");
  PipelineFile pipeline{top.text("name", fs::path(file).stem()), top.text("python")};
  if (top.has("tokenize")) pipeline.tokenize = tokenize_options_of(top.section("tokenize", "tokenize"));
  if (top.has("output")) read_output(top.section("output", "output"), pipeline);
  for (const Target& target : targets_of(top))
    pipeline.splits.push_back({target.name, records_of(top, target)});
  return pipeline;
}

}  // namespace troupe::tools
