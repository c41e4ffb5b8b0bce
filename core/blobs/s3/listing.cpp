#include "core/blobs/s3/listing.h"

#include <ctime>
#include <string_view>

#include "core/blobs/names.h"

namespace troupe::s3 {
namespace {

// Its text, without other elements in it; empty: there is none.
std::string_view inside(std::string_view text, const std::string& element) {
  std::size_t from = text.find("<" + element + ">");
  if (from == std::string_view::npos) return {};
  from += element.size() + 2;
  std::size_t to = text.find("</" + element + ">", from);
  return to == std::string_view::npos ? std::string_view() : text.substr(from, to - from);
}

std::int64_t seconds(const std::string& time) {
  std::tm parts{};
  return ::strptime(time.c_str(), "%Y-%m-%dT%H:%M:%S", &parts) == nullptr ? 0 : ::timegm(&parts);
}

}  // namespace

Result<Page> parse_page(const std::string& text) {
  if (text.find("<ListBucketResult") == std::string::npos)
    return Error(ErrorKind::invalid_argument, "cannot parse the bucket's object listing");
  Page out;
  out.has_more = inside(text, "IsTruncated") == "true";
  constexpr std::string_view kEnd = "</Contents>";
  for (std::size_t at = 0; (at = text.find("<Contents>", at)) != std::string::npos;) {
    std::size_t end = text.find(kEnd, at);
    if (end == std::string::npos)
      return Error(ErrorKind::invalid_argument, "the bucket's object listing is truncated");
    std::string_view one = std::string_view(text).substr(at, end - at);
    std::string key(inside(one, "Key"));
    for (char& c : key)
      if (c == '+') c = ' ';
    out.objects.push_back({from_path(key),
                           std::strtoull(std::string(inside(one, "Size")).c_str(), nullptr, 10),
                           seconds(std::string(inside(one, "LastModified")))});
    at = end + kEnd.size();
  }
  return out;
}

}  // namespace troupe::s3
