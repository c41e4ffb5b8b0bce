#include "tools/troupe/data/pipeline_file.h"

#include <fmt/core.h>

#include <cstdlib>
#include <filesystem>

#include "core/os/files.h"
#include "troupe/text.h"

namespace troupe::tools {
namespace {

namespace fs = std::filesystem;
using settings::Section;

// The value is the template itself if it has Jinja syntax, and otherwise the name of its file.
std::string chat_template_of(const Section& tokenize) {
  std::string value = tokenize.text("chat_template");
  if (value.empty() || value.find('{') != std::string::npos) return value;
  auto content = read_file(settings::expand_home(value));
  if (!content || content->empty())
    tokenize.fail(
        fmt::format("chat_template must be a Jinja template or a file that has one, got \"{}\"", value),
        tokenize.node("chat_template"));
  return text::to_utf8(*content);
}

data::TokenizeOptions tokenize_options_of(const Section& section) {
  section.expect({"tokenizer", "length", "packing", "overflow", "text", "messages", "prompt", "completion",
                  "chat_template", "template_arguments", "loss", "append_eos", "eos", "date", "keep"});
  for (const char* key : {"tokenizer", "length"})
    if (!section.has(key)) section.fail(fmt::format("tokenize requires the key {}", key));
  data::TokenizeOptions options{section.path("tokenizer"),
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
  options.loss_on_all_tokens = section.choice("loss", {"assistant", "last_turn", "all"}) == "all";
  if (section.has("append_eos")) options.append_eos = section.boolean("append_eos", false);
  options.keep = section.texts("keep");
  return options;
}

void read_output(const Section& section, PipelineFile& pipeline) {
  section.expect({"directory", "format", "shard_size"});
  pipeline.output_directory = section.path("directory");
  if (pipeline.output_directory.empty()) section.fail("output requires the key directory");
  std::string format = section.choice("format", {"parquet", "jsonl", "jsonl.gz"});
  data::WriteOptions& options = pipeline.output.emplace();
  options.format = format == "parquet" ? data::Format::parquet : data::Format::json_lines;
  options.gzip = format == "jsonl.gz";
  if (section.has("shard_size")) options.shard_size = static_cast<std::uint64_t>(section.bytes("shard_size"));
}

}  // namespace

// Workers inherit the variable, but not the working directory.
void select_python(const std::string& python) {
  if (python.empty()) return;
  ::setenv("TROUPE_PYTHON", python.find('/') == python.npos ? python.c_str() : fs::absolute(python).c_str(),
           1);
}

PipelineFile parse_pipeline_file(const std::string& text, const std::string& file) {
  settings::YamlNode tree = settings::parse_yaml(text::to_utf8(text), file);
  Section top(tree, file, "the pipeline file");
  top.expect({"name", "input", "config", "split", "read", "mix", "steps", "validation", "decontaminate",
              "max_dropped_fraction", "tokenize", "output", "python", "depends_on"});
  if (top.has("tokenize") == top.has("output"))
    top.fail("set either tokenize, for token rows, or output, for files of records");
  PipelineFile pipeline{top.text("name", fs::path(file).stem())};
  select_python(top.path("python"));
  if (top.has("tokenize")) {
    Section tokenize = top.section("tokenize", "tokenize");
    pipeline.tokenize =
        [options = tokenize_options_of(tokenize), eos = tokenize.text("eos"), date = tokenize.text("date"),
         is_last_turn_only = tokenize.text("loss") == "last_turn"](const data::Records& records) {
          return records.tokenize(options).eos(eos).date(date).last_turn_only(is_last_turn_only);
        };
  }
  if (top.has("output")) read_output(top.section("output", "output"), pipeline);
  pipeline.splits = read_splits(top);
  return pipeline;
}

}  // namespace troupe::tools
