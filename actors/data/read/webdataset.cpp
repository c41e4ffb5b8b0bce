#include <fmt/core.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <set>

#include "actors/data/read/archive.h"
#include "actors/data/read/containers.h"
#include "actors/data/read/dataset_names.h"
#include "actors/data/read/record_json.h"
#include "actors/data/read/records.h"
#include "actors/data/text/utf8.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::data {
namespace {

bool is_one_of(std::string_view name, std::initializer_list<std::string_view> names) {
  return std::ranges::find(names, name) != names.end();
}

// Content that is not valid for its extension stays binary, so a step that needs it reports the record.
std::string member_as_json(std::string_view extension, std::string_view content) {
  extension.remove_prefix(extension.rfind('.') + 1);
  if (is_one_of(extension, {"txt", "text", "transcript", "md", "html"}) && is_utf8(content))
    return text::quote_json(text::without_bom(content));
  if (is_one_of(extension, {"json", "cls", "cls2", "index", "inx", "id"})) {
    try {
      return dump_json(parse_json(content));
    } catch (const MalformedRecord&) {
      return bytes_as_json(content);
    }
  }
  return bytes_as_json(content);
}

class WebDataset final : public Container {
 public:
  WebDataset(const File& file, const detail::Settings& settings, std::unique_ptr<Bytes> source)
      : path_(file.path), settings_(settings), archive_(file.path, "tar", std::move(source)) {
    advance();
  }
  std::uint64_t position() const override { return archive_.position(); }

 private:
  struct Member {
    std::string key;
    std::string extension;
    std::uint64_t size = 0;
  };

  void advance() {
    member_.reset();
    while (auto found = archive_.next_member()) {
      std::filesystem::path name = std::filesystem::path(found->name).lexically_normal();
      std::string base = name.filename();
      if (base.starts_with('.') || base.starts_with("__") || is_dataset_document(name)) continue;
      std::size_t dot = base.find('.');
      if (dot == std::string::npos || found->is_link ||
          is_one_of(name.extension().string(),
                    {".jsonl", ".ndjson", ".csv", ".tsv", ".parquet", ".arrow", ".tar"}))
        reject_file(path_, fmt::format("is a tar archive but not a WebDataset shard, because it contains {}; "
                                       "extract it and read the directory",
                                       found->name));
      std::string extension = text::lowercase(base.substr(dot + 1));
      member_ = {name.parent_path() / base.substr(0, dot), extension, found->size};
      return;
    }
  }

  bool is_needed(const std::string& field) const {
    auto selects = [&](const std::string& name) { return name == field || name.starts_with(field + "."); };
    if (!settings_.has_fields) return selects(settings_.column);
    return (settings_.needed_fields.empty() && settings_.optional_fields.empty()) ||
           std::ranges::any_of(settings_.needed_fields, selects) ||
           std::ranges::any_of(settings_.optional_fields, selects);
  }

  bool convert_more(std::string& lines) override {
    if (!member_) return false;
    const std::string key = member_->key;
    lines = "{\"__key__\":" + text::quote_json(key);
    std::set<std::string> extensions;
    for (; member_ && member_->key == key; advance()) {
      const std::string& extension = member_->extension;
      if (!extensions.insert(extension).second)
        reject_file(path_, fmt::format("has the member {}.{} twice", key, extension));
      bool is_default_text = !settings_.has_fields && settings_.column == "text" && extension == "txt";
      lines += "," + text::quote_json(is_default_text ? "text" : extension) + ":";
      // A record that exceeds the limit is reported as malformed, so its remaining content is not needed.
      if (lines.size() <= kMaxRecordBytes && (is_default_text || is_needed(extension)))
        lines += member_as_json(extension,
                                archive_.read_up_to(std::min<std::uint64_t>(member_->size, kMaxRecordBytes)));
      else
        lines += "null";
    }
    lines += "}\n";
    return true;
  }

  std::string path_;
  detail::Settings settings_;
  Archive archive_;
  std::optional<Member> member_;
};

}  // namespace

std::unique_ptr<Bytes> open_webdataset(const File& file, const detail::Settings& settings,
                                       std::unique_ptr<Bytes> source) {
  return std::make_unique<WebDataset>(file, settings, std::move(source));
}

}  // namespace troupe::data
