#include "core/s3/listing.h"

#include <algorithm>
#include <pugixml.hpp>
#include <set>
#include <string_view>

#include "core/blobs/names.h"
#include "core/s3/client.h"
#include "core/s3/values.h"
#include "core/text/strings.h"

namespace troupe::s3 {
namespace {

// Many delete markers cause runs of empty pages. At 1,000 markers per page, this allows 100 million.
constexpr int kMaxEmptyPages = 100'000;

Error incomplete_listing(const std::string& why) {
  return {ErrorKind::unavailable, "the bucket's object listing is incomplete: " + why};
}

}  // namespace

Result<Page> parse_page(const std::string& text) {
  pugi::xml_document document;
  pugi::xml_parse_result parsed = document.load_buffer(text.data(), text.size());
  pugi::xml_node listing = document.child("ListBucketResult");
  if (!listing) return Error(ErrorKind::invalid_argument, "cannot parse the bucket's object listing");
  if (!parsed)
    return Error(ErrorKind::invalid_argument, "the bucket's object listing is truncated or malformed");
  Page out;
  std::string truncated(text::trim(listing.child_value("IsTruncated")));
  if (truncated != "true" && truncated != "false")
    return Error(
        ErrorKind::invalid_argument,
        "IsTruncated in the bucket's object listing must be true or false, got \"" + truncated + "\"");
  out.has_more = truncated == "true";
  out.next_token = listing.child_value("NextContinuationToken");
  for (pugi::xml_node object : listing.children("Contents")) {
    std::string key = object.child_value("Key");
    std::ranges::replace(key, '+', ' ');
    out.objects.push_back({from_path(key), object.child("Size").text().as_ullong(),
                           parse_timestamp(object.child_value("LastModified")).value_or(0)});
  }
  return out;
}

Result<std::vector<Object>> list_all_pages(const FetchPage& fetch) {
  std::vector<Object> objects;
  std::set<std::string> used_tokens;
  std::string token;
  for (int empty_pages = 0; empty_pages < kMaxEmptyPages;) {
    auto response = fetch(token);
    if (!response) return response.error();
    auto page = parse_page(*response);
    if (!page) return page.error();
    empty_pages = page->objects.empty() ? empty_pages + 1 : 0;
    for (Object& one : page->objects) objects.push_back(std::move(one));
    if (!page->has_more) return objects;
    token = page->next_token;
    if (token.empty()) return incomplete_listing("IsTruncated is true, but NextContinuationToken is missing");
    if (!used_tokens.insert(token).second)
      return incomplete_listing("the server repeated a NextContinuationToken");
  }
  return incomplete_listing("the server sent " + std::to_string(kMaxEmptyPages) + " empty pages in a row");
}

Result<std::vector<Object>> list_objects(Client& client, const std::string& prefix) {
  return list_all_pages([&](const std::string& token) -> Result<std::string> {
    Request request;
    request.fields = {{"list-type", "2"}, {"encoding-type", "url"}, {"prefix", prefix}};
    if (!token.empty()) request.fields.emplace_back("continuation-token", token);
    auto answer = client.ask(request);
    if (!answer) return answer.error();
    if (answer->status == 404)
      return Error(ErrorKind::not_found, "the bucket " + client.address().bucket + " does not exist");
    return std::move(answer->body);
  });
}

}  // namespace troupe::s3
