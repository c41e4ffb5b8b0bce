#include "actors/data/records/file_sections.h"

#include <fmt/core.h>

namespace troupe::data {

ReadOptions read_input_keys(const settings::Section& read, ReadOptions options) {
  read.expect({"format", "unit", "field", "ignore", "encoding", "separator", "quoting", "column_names",
               "strict", "skip_damaged_files", "bad_records_path"});
  options.format(choice_of(read, "format",
                           {"auto", "text", "jsonl", "csv", "parquet", "arrow", "webdataset", "wet", "media"},
                           {Format::by_name, Format::text, Format::json_lines, Format::csv, Format::parquet,
                            Format::arrow, Format::webdataset, Format::wet, Format::media}));
  options.unit(choice_of(read, "unit", {"line", "paragraph", "document"},
                         {Unit::line, Unit::paragraph, Unit::document}));
  options.quoting(choice_of(read, "quoting", {"auto", "standard", "none"},
                            {Quoting::automatic, Quoting::standard, Quoting::none}));
  options.encoding(read.text("encoding")).column_names(read.texts("column_names"));
  if (read.has("separator")) {
    std::string separator = read.text("separator");
    if (separator.size() != 1 || separator.find_first_of("\"\r\n") == 0)
      read.fail(
          fmt::format(
              R"(separator must be one ASCII character, such as ";" or "\t" in double quotes, got '{}')",
              separator),
          read.node("separator"));
    options.separator(separator[0]);
  }
  options.field(read.text("field")).ignore(read.texts("ignore"));
  if (read.boolean("strict", false)) options.strict();
  if (read.boolean("skip_damaged_files", false)) options.skip_damaged_files();
  return options.bad_records_path(read.path("bad_records_path"));
}

TokenizeSettings read_tokenize_keys(const settings::Section& section) {
  TokenizeSettings tokenize{{}, section.text("eos"), section.text("date")};
  TokenizeOptions& options = tokenize.options;
  options.packing = choice_of(section, "packing", {"none", "best_fit", "concatenate"},
                              {Packing::none, Packing::best_fit, Packing::concatenate});
  options.overflow = choice_of(section, "overflow", {"truncate", "truncate_left", "drop"},
                               {Overflow::truncate, Overflow::truncate_left, Overflow::drop});
  if (section.has("overflow") && options.packing == Packing::concatenate)
    section.fail("overflow has no effect with the packing concatenate, which splits long records",
                 section.node("overflow"));
  options.text = section.text("text");
  options.messages = section.text("messages");
  options.prompt = section.text("prompt");
  options.completion = section.text("completion");
  options.template_arguments = mapping_of(section, "template_arguments");
  std::string loss = section.choice("loss", {"assistant", "last_turn", "all"});
  options.loss_on_all_tokens = loss == "all";
  tokenize.is_last_turn_only = loss == "last_turn";
  if (section.has("append_eos")) options.append_eos = section.boolean("append_eos", false);
  return tokenize;
}

}  // namespace troupe::data
