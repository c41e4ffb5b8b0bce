// A request that has come, and what an answer is made of.
//
// Plain data; HttpRequest belongs to its connection and is valid until it has been answered.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe {

inline constexpr std::size_t kHttpPadding = 64;  // bytes after a body that may be read, for fast parsers

class HttpRequest {
 public:
  std::string_view method() const { return at(method_); }
  std::string_view path() const { return at(path_); }    // as it was sent, without the query
  std::string_view query() const { return at(query_); }  // what stands after the question mark
  // Of the first field with this name, in small or capital letters; empty: there is none.
  std::string_view header(std::string_view name) const;
  // Returns the names and values of all header fields, in the order in which they were sent.
  std::vector<std::pair<std::string_view, std::string_view>> headers() const;
  // Without its transfer and content encoding.
  std::string& body() { return body_; }
  const std::string& body() const { return body_; }
  // The client's X-Request-Id, else one that was made up. The answer has it too.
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
  std::string_view name, value;  // line breaks in a value become spaces
};
using HttpFields = std::initializer_list<HttpField>;

// What a key in a path or a query means: "a%20b" is "a b". A broken escape stays as it is.
std::string decode_url(std::string_view text);

// The other way, for a part of a path: "a b" is "a%20b".
std::string encode_url(std::string_view text);

const char* http_reason(int status);

// Compares ASCII text, such as the names of header fields.
bool equals_ignoring_case(std::string_view a, std::string_view b);

// Returns whether the value of an Authorization header is "Bearer KEY". The time that it takes does not
// depend on the contents of the key.
bool has_bearer_key(std::string_view authorization, std::string_view key);

// Appends a line break and the field. Control characters in the value become spaces.
void append_http_field(std::string& out, const HttpField& field);

// Whether the connection stays, and how the client is told: HTTP/1.0 has it the other way round.
enum class HttpEnd : unsigned char { stays, stays_as_asked, closes };

// Appends the head of an answer. `size`: -1: it comes in chunks; -2: its end is that of the connection. `id`:
// that of the request; empty: it has none.
void append_http_head(std::string& out, int status, std::string_view type, std::int64_t size, HttpEnd end,
                      HttpFields fields, std::string_view id = {});
inline constexpr std::int64_t kInChunks = -1, kUntilTheEnd = -2;

}  // namespace troupe
