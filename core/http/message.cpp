#include "core/http/message.h"

#include <algorithm>
#include <charconv>
#include <ctime>

namespace troupe {
namespace {

char lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + ('a' - 'A')) : c; }

int hex_digit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  c = lower(c);
  return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

void append_number(std::string& out, std::int64_t number) {
  char text[24];
  auto end = std::to_chars(text, text + sizeof text, number).ptr;
  out.append(text, static_cast<std::size_t>(end - text));
}

// Returns a date such as "Sun, 06 Nov 1994 08:49:37 GMT". It is cached for a second.
std::string_view date() {
  thread_local std::time_t made = 0;
  thread_local char text[40];
  thread_local std::size_t size = 0;
  if (std::time_t now = std::time(nullptr); now != made) {
    constexpr const char* kDays[] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
    constexpr const char* kMonths[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                       "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    std::tm parts{};
    ::gmtime_r(&now, &parts);
    // strftime's day names would depend on the locale.
    std::string format =
        std::string(kDays[parts.tm_wday]) + ", %d " + kMonths[parts.tm_mon] + " %Y %H:%M:%S GMT";
    size = std::strftime(text, sizeof text, format.c_str(), &parts);
    made = now;
  }
  return {text, size};
}

}  // namespace

std::string_view HttpRequest::header(std::string_view name) const {
  for (const auto& [key, value] : fields_)
    if (equals_ignoring_case(at(key), name)) return at(value);
  return {};
}

std::vector<std::pair<std::string_view, std::string_view>> HttpRequest::headers() const {
  std::vector<std::pair<std::string_view, std::string_view>> out;
  out.reserve(fields_.size());
  for (const auto& [name, value] : fields_) out.emplace_back(at(name), at(value));
  return out;
}

HttpRequest::Span HttpRequest::keep(std::string_view part) {
  Span span{static_cast<std::uint32_t>(text_.size()), static_cast<std::uint32_t>(part.size())};
  text_ += part;
  return span;
}

void HttpRequest::clear() {
  constexpr std::size_t kKept = 1 << 20;  // The buffer of a larger body is not reused.
  text_.clear();
  fields_.clear();
  method_ = path_ = query_ = {};
  id_.clear();
  if (body_.capacity() > kKept)
    std::string().swap(body_);
  else
    body_.clear();
}

bool equals_ignoring_case(std::string_view a, std::string_view b) {
  return a.size() == b.size() &&
         std::equal(a.begin(), a.end(), b.begin(), [](char x, char y) { return lower(x) == lower(y); });
}

bool has_bearer_key(std::string_view authorization, std::string_view key) {
  constexpr std::string_view kScheme = "Bearer ";
  if (!equals_ignoring_case(authorization.substr(0, kScheme.size()), kScheme)) return false;
  std::string_view given = authorization.substr(kScheme.size());
  unsigned char differs = given.size() == key.size() ? 0 : 1;
  for (std::size_t i = 0; i < given.size(); ++i)
    differs |= static_cast<unsigned char>(given[i] ^ (i < key.size() ? key[i] : 0));
  return differs == 0;
}

void append_http_field(std::string& out, const HttpField& field) {
  ((out += "\r\n") += field.name) += ": ";
  for (char c : field.value) out += static_cast<unsigned char>(c) < 0x20 && c != '\t' ? ' ' : c;
}

std::string decode_url(std::string_view text) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    int high = i + 2 < text.size() && text[i] == '%' ? hex_digit(text[i + 1]) : -1;
    int low = high >= 0 ? hex_digit(text[i + 2]) : -1;
    if (low < 0) {
      out += text[i];
      continue;
    }
    out += static_cast<char>(high * 16 + low);
    i += 2;
  }
  return out;
}

std::string encode_url(std::string_view text) {
  constexpr char kDigits[] = "0123456789ABCDEF";
  std::string out;
  for (char c : text) {
    auto code = static_cast<unsigned char>(c);
    bool is_plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                    std::string_view("-._~").find(c) != std::string_view::npos;
    if (is_plain)
      out += c;
    else
      ((out += '%') += kDigits[code >> 4]) += kDigits[code & 15];
  }
  return out;
}

const char* http_reason(int status) {
  switch (status) {
    case 100:
      return "Continue";
    case 200:
      return "OK";
    case 204:
      return "No Content";
    case 304:
      return "Not Modified";
    case 400:
      return "Bad Request";
    case 401:
      return "Unauthorized";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 408:
      return "Request Timeout";
    case 409:
      return "Conflict";
    case 413:
      return "Content Too Large";
    case 415:
      return "Unsupported Media Type";
    case 429:
      return "Too Many Requests";
    case 431:
      return "Request Header Fields Too Large";
    case 499:
      return "Client Closed Request";
    case 500:
      return "Internal Server Error";
    case 501:
      return "Not Implemented";
    case 503:
      return "Service Unavailable";
    case 504:
      return "Gateway Timeout";
    case 505:
      return "HTTP Version Not Supported";
    default:
      return "Unknown";
  }
}

void append_http_head(std::string& out, int status, std::string_view type, std::int64_t size, HttpEnd end,
                      HttpFields fields, std::string_view id) {
  out += "HTTP/1.1 ";
  append_number(out, status);
  out += ' ';
  out += http_reason(status);
  out += "\r\nDate: ";
  out += date();
  if (!type.empty()) (out += "\r\nContent-Type: ") += type;
  if (size == kInChunks) {
    out += "\r\nTransfer-Encoding: chunked";
  } else if (size >= 0 && status != 204 && status != 304) {
    out += "\r\nContent-Length: ";
    append_number(out, size);
  }
  if (end != HttpEnd::stays)
    out += end == HttpEnd::closes ? "\r\nConnection: close" : "\r\nConnection: keep-alive";
  if (!id.empty()) (out += "\r\nX-Request-Id: ") += id;
  for (const HttpField& field : fields) append_http_field(out, field);
  out += "\r\n\r\n";
}

}  // namespace troupe
