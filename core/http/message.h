// An HTTP request, and the parts of a response.
//
// These are plain data. An HttpRequest belongs to its connection, and is valid until the response is sent.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe {

inline constexpr std::size_t kHttpPadding = 64;  // Readable bytes after a body, for fast parsers.

class HttpRequest {
 public:
  std::string_view method() const { return at(method_); }
  std::string_view path() const { return at(path_); }    // Not decoded, and without the query.
  std::string_view query() const { return at(query_); }  // The text after the question mark.
  // Returns the value of the first field with this case-insensitive name, or an empty string.
  std::string_view header(std::string_view name) const;
  // Returns the names and values of all header fields, in the order in which they were sent.
  std::vector<std::pair<std::string_view, std::string_view>> headers() const;
  // Returns the body after transfer and content decoding.
  std::string& body() { return body_; }
  const std::string& body() const { return body_; }
  // Returns the client's X-Request-Id, or else a generated ID. The response has the same ID.
  const std::string& id() const { return id_; }

 private:
  friend class HttpParser;
  friend class HttpConnection;
  struct Span {
    std::uint32_t begin = 0, size = 0;
  };
  std::string_view at(Span span) const { return std::string_view(text_).substr(span.begin, span.size); }
  Span keep(std::string_view part);
  void clear();

  std::string text_, body_, id_;
  Span method_, path_, query_;
  std::vector<std::pair<Span, Span>> fields_;
};

struct HttpField {
  std::string_view name, value;  // Line breaks in a value become spaces.
};
using HttpFields = std::initializer_list<HttpField>;

// Decodes percent escapes: "a%20b" becomes "a b". An invalid escape is left unchanged.
std::string decode_url(std::string_view text);

// Encodes a path component: "a b" becomes "a%20b".
std::string encode_url(std::string_view text);

const char* http_reason(int status);

// Compares ASCII text, such as the names of header fields.
bool equals_ignoring_case(std::string_view a, std::string_view b);

// Returns whether the value of an Authorization header is "Bearer KEY". The time that it takes does not
// depend on the contents of the key.
bool has_bearer_key(std::string_view authorization, std::string_view key);

// Appends a line break and the field. Control characters in the value become spaces.
void append_http_field(std::string& out, const HttpField& field);

// Whether the connection stays open, and how the response signals it. HTTP/1.0 closes by default.
enum class HttpEnd : unsigned char { stays, stays_as_asked, closes };

// Appends the head of a response. A `size` of -1 selects chunked encoding, and with -2 the body ends when the
// connection closes. `id` is the request ID, or empty.
void append_http_head(std::string& out, int status, std::string_view type, std::int64_t size, HttpEnd end,
                      HttpFields fields, std::string_view id = {});
inline constexpr std::int64_t kInChunks = -1, kUntilTheEnd = -2;

}  // namespace troupe
