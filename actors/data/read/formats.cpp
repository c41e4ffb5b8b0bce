#include "actors/data/read/formats.h"

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <initializer_list>

#include "actors/data/read/json_syntax.h"
#include "actors/data/text/utf8.h"
#include "core/text/csv.h"
#include "core/text/strings.h"

namespace troupe::data {
namespace {

using namespace std::string_view_literals;

struct Signature {
  std::string_view bytes;
  const char* problem;
};

constexpr const char* kMediaProblem =
    "is an image, audio or video file; to read such files as records, set the format to media";
constexpr Signature kSignatures[] = {
    {"PK\3\4", "is a ZIP archive or an office document; extract it, or export it as CSV or text"},
    {"7z\xBC\xAF", "is a 7-Zip archive; extract it"},
    {"\3757zXZ", "is compressed twice; decompress it once"},
    {"\x1F\x8B", "is compressed twice; decompress it once"},
    {"\x28\xB5\x2F\xFD", "is compressed twice; decompress it once"},
    {"%PDF-", "is a PDF file; extract its text first"},
    {"SQLite format 3", "is an SQLite database; export the table as CSV"},
    {"\x93NUMPY", "is a NumPy array, but only text can be read"},
    {"\x89PNG", kMediaProblem},
    {"\xFF\xD8\xFF", kMediaProblem},
    {"OggS\0"sv, kMediaProblem},
    {"fLaC\0"sv, kMediaProblem},
    {"version https://git-lfs.github.com/spec/",
     "is a Git LFS pointer instead of the data; run `git lfs pull` in its repository"}};

// About 10% of random bytes are control characters. Text in a single-byte encoding has almost none.
bool looks_binary(std::string_view head) {
  constexpr std::size_t kMinControls = 8;
  auto controls = static_cast<std::size_t>(std::ranges::count_if(
      head, [](unsigned char byte) { return byte < ' ' && byte != '\x1B' && std::isspace(byte) == 0; }));
  head.remove_suffix(unfinished(head));
  return controls >= std::max(kMinControls, head.size() / 20) && !is_utf8(head);
}

bool has_extension(std::string_view name, std::initializer_list<std::string_view> extensions) {
  return std::ranges::any_of(extensions, [&](std::string_view one) { return name.ends_with(one); });
}

}  // namespace

std::string unsupported_format(std::string_view head, bool has_known_encoding) {
  for (const Signature& signature : kSignatures)
    if (head.starts_with(signature.bytes)) return signature.problem;
  if (has_known_encoding) return {};
  if (head.starts_with("\xFF\xFE") || head.starts_with("\xFE\xFF"))
    return "is not UTF-8: line 1 has the byte order mark of UTF-16; " + encoding_remedy("utf-16");
  if (looks_binary(head))
    return "is a binary file, but only text can be read; " + encoding_remedy("utf-16le");
  return {};
}

std::optional<Format> detect_container(std::string_view head) {
  if (head.starts_with("PAR1\x15")) return Format::parquet;
  if (head.starts_with("ARROW1\0"sv) || head.starts_with("\xFF\xFF\xFF\xFF")) return Format::arrow;
  if (head.starts_with("WARC/1.") || head.starts_with("WARC/0.")) return Format::wet;
  if (head.size() >= 512 && head.substr(256).starts_with("\0ustar"sv)) return Format::webdataset;
  return std::nullopt;
}

const char* format_name(Format format) {
  constexpr const char* kNames[] = {"unknown", "text",       "JSON", "CSV",  "Parquet",
                                    "Arrow",   "WebDataset", "WET",  "media"};
  return kNames[static_cast<std::size_t>(format)];
}

std::string uncompressed_name(const std::string& path) {
  std::string name = text::lowercase(std::filesystem::path(path).filename().string());
  if (has_extension(name, {".gz", ".gzip", ".zst", ".zstd", ".dz", ".xz", ".bz2", ".lz4"}))
    name.erase(name.rfind('.'));
  return name;
}

Layout detect_layout(const std::string& path, std::string_view head, const detail::Settings& settings) {
  Layout layout{settings.format, settings.unit, settings.column};
  layout.quoting = settings.quoting;
  layout.has_fields = settings.has_fields;
  layout.names = settings.column_names;
  layout.has_fixed_separator = settings.separator != 0;
  std::string name = uncompressed_name(path);
  layout.separator = layout.has_fixed_separator ? settings.separator : text::csv_separator_for(name);
  if (layout.format != Format::by_name) return layout;
  if (layout.unit == Unit::document && layout.names.empty()) {
    layout.format = Format::text;
    return layout;
  }
  bool may_be_records = layout.unit == Unit::line;
  if (has_extension(name, {".csv", ".tsv"}) || !layout.names.empty()) {
    layout.format = Format::csv;
  } else if (has_extension(name, {".json", ".jsonl", ".ndjson"}) || !settings.field.empty() ||
             (may_be_records && has_json_records(head))) {
    layout.format = Format::json_lines;
  } else {
    bool is_table =
        may_be_records && !has_extension(name, {".txt", ".md"}) && starts_with_header(head, layout);
    layout.format = is_table ? Format::csv : Format::text;
  }
  return layout;
}

}  // namespace troupe::data
