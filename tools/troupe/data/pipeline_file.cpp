#include "tools/troupe/data/pipeline_file.h"

#include <fmt/core.h>

#include <cstdlib>
#include <filesystem>

#include "actors/data/records/file_sections.h"
#include "actors/data/records/source_sections.h"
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
  return text::to_utf8(*content, value);
}

data::TokenizeSettings read_tokenize(const Section& section) {
  std::vector<const char*> keys = {"tokenizer", "length", "chat_template", "keep"};
  keys.insert(keys.end(), data::kTokenizeKeys.begin(), data::kTokenizeKeys.end());
  section.expect(keys);
  for (const char* key : {"tokenizer", "length"})
    if (!section.has(key)) section.fail(fmt::format("tokenize requires the key {}", key));
  data::TokenizeSettings tokenize = data::read_tokenize_keys(section);
  tokenize.options.tokenizer = section.path("tokenizer");
  tokenize.options.length = static_cast<std::uint32_t>(section.integer("length", 0, 1, 1 << 24));
  tokenize.options.chat_template = chat_template_of(section);
  tokenize.options.keep = section.texts("keep");
  return tokenize;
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
  settings::YamlNode tree = settings::parse_yaml(text::to_utf8(text, file), file);
  Section top(tree, file, "the pipeline file");
  std::vector<const char*> keys = {"name", "input", "tokenize", "output", "python"};
  keys.insert(keys.begin() + 2, data::kSourceKeys.begin(), data::kSourceKeys.end());
  top.expect(keys);
  if (top.has("tokenize") == top.has("output"))
    top.fail("set either tokenize, for token rows, or output, for files of records");
  PipelineFile pipeline{top.text("name", fs::path(file).stem())};
  select_python(top.path("python"));
  if (top.has("tokenize"))
    pipeline.tokenize =
        std::bind_front(&data::TokenizeSettings::apply, read_tokenize(top.section("tokenize", "tokenize")));
  if (top.has("output")) read_output(top.section("output", "output"), pipeline);
  pipeline.splits = data::read_splits(top);
  return pipeline;
}

}  // namespace troupe::tools
