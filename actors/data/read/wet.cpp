// Common Crawl's WET files. libarchive's WARC reader skips the "conversion" records that they consist of.
#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>

#include "actors/data/read/containers.h"
#include "actors/data/read/records.h"
#include "actors/data/text/utf8.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::data {
namespace {

class Wet final : public Container {
 public:
  Wet(const File& file, std::unique_ptr<Bytes> source) : path_(file.path), source_(std::move(source)) {}
  std::uint64_t position() const override { return source_->position(); }

 private:
  using Headers = std::map<std::string, std::string>;
  static constexpr std::size_t kMaxHeaderBytes = 1 << 20;

  bool refill() {
    buffer_.erase(0, std::exchange(at_, 0));
    std::string more = source_->read_up_to(1 << 16);
    buffer_ += more;
    return !more.empty();
  }

  std::optional<std::string> read_line() {
    while (buffer_.find('\n', at_) == std::string::npos) {
      if (buffer_.size() - at_ > kMaxHeaderBytes)
        reject_file(path_, "is a corrupt WET file: a header is too long");
      if (refill()) continue;
      if (!is_blank(buffer_)) truncated();
      return std::nullopt;
    }
    return std::string(next_line(buffer_, at_));
  }

  // Keeps just enough of a huge record to have it reported as too large.
  std::string read_content(std::uint64_t size) {
    std::string content;
    while (size > 0) {
      if (at_ == buffer_.size() && !refill()) truncated();
      std::size_t some = std::min<std::uint64_t>(size, buffer_.size() - at_);
      if (content.size() <= kMaxRecordBytes) content.append(buffer_, at_, some);
      at_ += some;
      size -= some;
    }
    return content;
  }

  std::optional<Headers> read_headers() {
    std::optional<std::string> line = read_line();
    while (line && line->empty()) line = read_line();
    if (!line) return std::nullopt;
    if (!line->starts_with("WARC/"))
      reject_file(path_, "is a corrupt WET file: a record does not start with WARC/");
    Headers headers;
    for (line = read_line(); line && !line->empty(); line = read_line()) {
      std::size_t colon = std::min(line->find(':'), line->size());
      std::string name = text::lowercase(line->substr(0, colon));
      headers[name] = line->substr(std::min(line->find_first_not_of(": \t", colon), line->size()));
    }
    if (!line) truncated();
    return headers;
  }

  [[noreturn]] void truncated() const { reject_file(path_, "is truncated: unexpected end of file"); }

  bool convert_more(std::string& lines) override {
    std::optional<Headers> found = read_headers();
    if (!found) return false;
    Headers& headers = *found;
    const std::string& type = headers["warc-type"];
    if (type != "conversion" && type != "warcinfo" && type != "metadata")
      reject_file(path_,
                  fmt::format("is a WARC archive with \"{}\" records instead of extracted text; use the "
                              "corresponding WET file",
                              type));
    const std::string& length = headers["content-length"];
    std::uint64_t size = 0;
    if (std::from_chars(length.data(), length.data() + length.size(), size).ec != std::errc())
      reject_file(path_,
                  fmt::format("is a corrupt WET file: Content-Length must be a number, got \"{}\"", length));
    std::string content = read_content(size);
    if (type != "conversion") return true;
    if (!is_utf8(content)) {  // As a line of its own, the page is reported as malformed.
      std::ranges::replace(content, '\n', ' ');
      lines = content + "\n";
      return true;
    }
    lines = fmt::format(R"({{"text":{},"url":{},"date":{},"id":{},"language":{}}})"
                        "\n",
                        text::quote_json(content), text::quote_json(headers["warc-target-uri"]),
                        text::quote_json(headers["warc-date"]), text::quote_json(headers["warc-record-id"]),
                        text::quote_json(headers["warc-identified-content-language"]));
    return true;
  }

  std::string path_;
  std::unique_ptr<Bytes> source_;
  std::string buffer_;
  std::size_t at_ = 0;
};

}  // namespace

std::unique_ptr<Bytes> open_wet(const File& file, std::unique_ptr<Bytes> source) {
  return std::make_unique<Wet>(file, std::move(source));
}

}  // namespace troupe::data
