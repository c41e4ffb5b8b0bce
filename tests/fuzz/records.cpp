// Data files: text, CSV, JSON, WET and WebDataset, in several encodings and compressed or not. The first two
// bytes of an input select the read options, and the rest is the file.
#include "troupe/records.h"

#include <fmt/core.h>
#include <zlib.h>

#include <algorithm>
#include <numeric>
#include <string>

#include "actors/data/read/parts.h"
#include "actors/data/read/record_json.h"
#include "actors/data/steps/fields.h"
#include "actors/data/text/utf8.h"
#include "tests/fuzz/memory_file.h"
#include "tests/fuzz/target.h"
#include "troupe/errors.h"

namespace troupe::fuzz::records_target {
namespace {

using namespace std::string_literals;
using data::Format;
using data::RawRecord;

// The flags in the second byte of an input.
constexpr std::uint8_t kFields = 1;
constexpr std::uint8_t kColumnNames = 2;
constexpr std::uint8_t kNestedColumn = 4;
constexpr std::uint8_t kWindows1252 = 8;
constexpr std::uint8_t kPackAsTar = 16;
constexpr std::uint8_t kJsonMember = 32;
constexpr std::uint8_t kTabs = 64;

// A small compressed file can expand to more text than a run has time for.
constexpr std::size_t kMaxText = 1 << 16;

data::detail::Settings settings_of(std::uint8_t choice, std::uint8_t flags) {
  data::detail::Settings settings;
  settings.format = static_cast<Format>(choice % 4);
  settings.unit = static_cast<data::Unit>(choice / 4 % 3);
  settings.quoting = static_cast<data::Quoting>(choice / 12 % 3);
  settings.has_fields = (flags & kFields) != 0;
  if ((flags & kColumnNames) != 0) settings.column_names = {"n", "text"};
  if ((flags & kNestedColumn) != 0) settings.column = "json.text";
  if ((flags & kWindows1252) != 0) settings.encoding = "windows-1252";
  if ((flags & kTabs) != 0) settings.separator = '\t';
  if ((flags & kJsonMember) != 0) settings.field = "data";
  return settings;
}

// Packs "NAME|CONTENT|NAME|CONTENT" with valid checksums, which mutations of an archive would break.
std::string tar_of(std::string_view members) {
  auto take = [&] {
    std::string_view part = members.substr(0, members.find('|'));
    members.remove_prefix(std::min(part.size() + 1, members.size()));
    return part;
  };
  std::string tar;
  while (!members.empty()) {
    std::string header(512, 0);
    auto put = [&](std::size_t at, std::string_view field) { field.copy(&header[at], field.size()); };
    put(0, take().substr(0, 100));
    std::string_view content = take();
    put(124, fmt::format("{:011o}", content.size()));
    put(148, "        0");
    put(257, "ustar");
    put(263, "00");
    unsigned sum = std::accumulate(header.begin(), header.end(), 0U,
                                   [](unsigned before, unsigned char byte) { return before + byte; });
    put(148, fmt::format("{:06o}", sum) + '\0');
    tar.append(header).append(content).append(-content.size() % 512, 0);
  }
  return tar.append(1024, 0);
}

std::string gzip_of(std::string text) {
  z_stream stream{};
  ::deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, MAX_WBITS + 16, 8, Z_DEFAULT_STRATEGY);
  std::string out(::deflateBound(&stream, text.size()), 0);
  stream.next_in = reinterpret_cast<Bytef*>(text.data());
  stream.avail_in = static_cast<unsigned>(text.size());
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<unsigned>(out.size());
  ::deflate(&stream, Z_FINISH);
  out.resize(stream.total_out);
  ::deflateEnd(&stream);
  return out;
}

void apply_field_steps(const data::Record& record) {
  using Kind = data::detail::RecordStepKind;
  static data::StepReport report;
  auto bind = [](Kind kind, const char* settings) {
    return data::bind_field_step({kind, "step", settings}, report);
  };
  static const data::detail::RecordFunction steps[] = {
      bind(Kind::cast, R"({"field":"n","type":0})"),
      bind(Kind::cast, R"({"field":"n","type":2})"),
      bind(Kind::cast, R"({"field":"json.list.0","type":3})"),
      bind(Kind::condition, R"({"field":"n","one_of":[],"none_of":[3,true,"x"],"min":0})"),
      bind(Kind::normalize, R"({"field":"text"})"),
      bind(Kind::to_messages, "{}")};
  for (const auto& step : steps) {
    data::Record copy = record;
    std::vector<data::Record> results;
    try {
      step({&copy, 1}, results);
    } catch (const data::MalformedRecord&) {
      continue;
    }
  }
}

void check_fields(const std::string& json, Format format) {
  data::Record record;
  try {
    record = data::parse_json(json);
  } catch (const data::MalformedRecord&) {
    require(format != Format::csv || !data::is_utf8(json), "a CSV row becomes valid JSON");
    return;
  }
  std::string written = data::dump_json(record);
  require(written.find('\n') == std::string::npos, "a record is written as one line");
  require(data::Record::accept(data::tag_python_values(written)), "a written record is valid for Python");
  require(data::dump_json(data::parse_json(written)) == written, "a written record reads back unchanged");
  if (!record.is_object()) return;
  apply_field_steps(record);
}

void append_records(std::string_view text, const data::Layout& layout, std::uint64_t first_line,
                    std::vector<RawRecord>& records) {
  std::uint64_t last_line = data::lines_in(text);
  data::each_record(text, layout, [&](RawRecord&& record) {
    require(record.line <= last_line, "a record has a line of the text");
    record.line += first_line;
    records.push_back(std::move(record));
  });
}

// A large file is cut into parts wherever the text that has been read so far allows it.
void check_cut(std::string_view text, const data::Layout& layout, const std::vector<RawRecord>& expected) {
  std::string_view available = text.substr(0, text.size() * 2 / 3);
  std::size_t end = data::end_of_records(available, layout);
  require(end <= available.size(), "records end within the text");
  std::vector<RawRecord> records;
  append_records(text.substr(0, end), layout, 0, records);
  append_records(text.substr(end), layout, data::lines_in(text.substr(0, end)), records);
  auto is_same = [](const RawRecord& a, const RawRecord& b) {
    return a.text == b.text && a.line == b.line && a.problem == b.problem;
  };
  require(std::ranges::equal(records, expected, is_same), "the records do not depend on where a file is cut");
}

void check_part(const data::Part& part, Format stored_format) {
  std::vector<RawRecord> records;
  append_records(part.text, part.layout, 0, records);
  check_cut(part.text, part.layout, records);
  for (const RawRecord& record : records) {
    if (stored_format == Format::webdataset && part.layout.has_fields)
      require(record.text.starts_with(R"({"__key__":)"), "a sample of a WebDataset is one record");
    if (!record.problem.empty()) continue;
    mark_accepted();
    if (part.layout.has_fields && part.layout.format != Format::text)
      check_fields(record.text, part.layout.format);
  }
}

Input seed(Format format, std::uint8_t flags, const std::string& content,
           data::Unit unit = data::Unit::line) {
  auto choice = static_cast<char>(static_cast<int>(format) + 4 * static_cast<int>(unit));
  return input_of(std::string{choice, static_cast<char>(flags)} + content);
}

}  // namespace

void run(std::span<const std::uint8_t> input) {
  Script script(input);
  std::uint8_t choice = script.byte();
  std::uint8_t flags = script.byte();
  std::string content(text_of(script.bytes(input.size())));
  if ((flags & kPackAsTar) != 0) content = tar_of(content);
  MemoryFile file(content);
  data::Part part;
  Format format = Format::by_name;
  try {
    data::Parts parts({file.path(), content.size()}, settings_of(choice, flags));
    format = parts.stored_format();
    // pyarrow parses these formats in another process.
    if (format == Format::parquet || format == Format::arrow) return;
    parts.check_header();
    part = parts.next();
    if (parts.has_free_lines() && content.size() >= 8) {
      std::uint64_t middle = content.size() / 2;
      require(
          data::read_lines(file.path(), 0, middle) + data::read_lines(file.path(), middle, content.size()) ==
              part.text,
          "two ranges of a file have all its lines");
    }
  } catch (const InvalidArgument&) {
    return;
  }
  if (part.text.size() <= kMaxText) check_part(part, format);
}

std::vector<Input> seeds() {
  std::string csv =
      "Title\r\n\r\nn, text,n,\r\n1, \"a \"\"b\"\"\r\nc\",x,\r\n2.0,\"Yes\" she said,y\r\n3,\"open,z\r\n";
  std::string lines =
      R"({"text":"caf\u00e9 \ud83d\ude00","n":1.5e3,"json":{"text":"a","list":[{"$bytes":"YQ=="},null,true]}})"
      "\n"
      R"({"text":"b\ud800","n":NaN,"big":123456789012345678901234567890,"low":-Infinity})"
      "\n"
      R"({"n":NaN,"raw":{"$json":"1"},"image":{"$bytes":"YWJj"}})"
      "\n";
  std::string wet =
      "WARC/1.0\r\nWARC-Type: warcinfo\r\nContent-Length: 2\r\n\r\nab\r\n\r\n"
      "WARC/1.0\r\nWARC-Type: conversion\r\nWARC-Target-URI: u\r\nContent-Length: 5\r\n\r\na\nb c\r\n\r\n";
  std::string members = R"(d/a.txt|one|d/a.json|{"text":"two","list":[1]}|d/a.cls|3|README.md|x|b.jpg|)"
                        "\xff\xd8|b.TXT|two";
  std::vector<Input> all;
  for (std::uint8_t flags : {std::uint8_t{0}, kFields}) {
    all.push_back(seed(Format::csv, flags, csv));
    all.push_back(seed(Format::by_name, flags | kTabs, "n\ttext\n1\t\"a\n2\tb\"\n3\tc\n"));
    all.push_back(seed(Format::csv, flags | kColumnNames | kWindows1252, "1,caf\xe9\r\n2,b\r\n"));
    all.push_back(seed(Format::by_name, flags, lines));
    all.push_back(seed(Format::json_lines, flags,
                       "[\n {\n  \"text\": \"a\\\"]\",\n  \"n\": [1]\n },\n {\"text\": \"b\"}\n]\n"));
    all.push_back(seed(Format::by_name, flags, wet));
    all.push_back(seed(Format::by_name, flags | kPackAsTar, members));
  }
  all.push_back(seed(Format::json_lines, kFields, R"({"n":NaN,"raw":{"$json":">"}})"));
  all.push_back(seed(Format::json_lines, kFields, R"({"text":"\ud800\q"})"));
  all.push_back(seed(Format::json_lines, kFields, R"({"n":0123456789012345678901234567890})"));
  all.push_back(seed(Format::by_name, kFields | kPackAsTar, "a.json|\"\\ud800\n\""));
  all.push_back(seed(Format::csv, 0, "n,text\n\"a\n1,b\nc\",\"open\n2,\"Yes\" she said\n3,the last row\n"));
  all.push_back(seed(Format::json_lines, kNestedColumn, lines));
  all.push_back(seed(
      Format::json_lines, kFields | kJsonMember,
      R"({"a":{"data":1},"data":[{"instruction":"i","input":"j","output":"o","history":[["q","a"]]},)"
      R"({"conversations":[{"from":"human","value":"q"},{"from":"function_call","value":"{\"name\":\"f\"}"}]}]})"));
  all.push_back(seed(Format::by_name, kFields, tar_of("a.txt|one")));
  all.push_back(seed(Format::text, 0, "\xEF\xBB\xBFone\r\ntwo\n \n\nthree\n\nfour", data::Unit::paragraph));
  all.push_back(seed(Format::text, 0, "\xFF\xFEo\0\n\0\x3D\xD8\0\xDE\r\0\n\0"s, data::Unit::document));
  all.push_back(seed(Format::by_name, 0, gzip_of("one\n") + gzip_of("two\n") + '\0'));
  all.push_back(
      seed(Format::by_name, 0, "\x28\xB5\x2F\xFD\x20\x08\x41\0\0one\ntwo\n"s));  // One raw zstd block.
  return all;
}

const bool kIsRegistered = register_target({"records", run, seeds});

}  // namespace troupe::fuzz::records_target
