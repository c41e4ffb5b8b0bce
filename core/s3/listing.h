// Lists the objects of a bucket. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "core/base/error.h"

namespace troupe::s3 {

struct Object {
  std::string key;
  std::uint64_t size = 0;
  std::int64_t modified = 0;  // Unix seconds
  bool operator==(const Object&) const = default;
};

struct Page {
  std::vector<Object> objects;
  bool has_more = false;
  std::string next_token;  // The continuation token of the next page.
};

// Parses a ListBucketResult that was requested with encoding-type=url. Fails with invalid_argument.
Result<Page> parse_page(const std::string& text);

// Returns the response for a continuation token, which is empty for the first page.
using FetchPage = std::function<Result<std::string>(const std::string& token)>;

// Returns the objects of all pages, and never a partial list. Fails with the error of `fetch` or parse_page,
// or with unavailable if the server does not lead to a last page.
Result<std::vector<Object>> list_all_pages(const FetchPage& fetch);

class Client;
// Returns all objects whose keys start with the prefix. It blocks on the network.
Result<std::vector<Object>> list_objects(Client& client, const std::string& prefix);

}  // namespace troupe::s3
