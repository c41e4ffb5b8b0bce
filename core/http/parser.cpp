#include "core/http/parser.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/beast/http/basic_parser.hpp>
#include <optional>

#include "core/http/compression.h"

namespace troupe {
namespace {

namespace http = boost::beast::http;
using boost::beast::error_code;
using boost::beast::string_view;

constexpr std::size_t kMaxFields = 256;
constexpr std::size_t kTrusted = std::size_t{1} << 20;  // The most that is preallocated.

std::string_view view(string_view text) { return {text.data(), text.size()}; }

// Servers must accept a target in absolute form, such as http://host/path (RFC 9112, section 3.2.2).
std::string_view without_authority(std::string_view target) {
  if (target.starts_with('/')) return target;
  for (std::string_view scheme : {"http://", "https://"}) {
    if (equals_ignoring_case(target.substr(0, scheme.size()), scheme))
      return target.substr(std::min(target.find_first_of("/?", scheme.size()), target.size()));
  }
  return target;
}

}  // namespace

class HttpParser::Reading final {
 public:
  struct Events final : http::basic_parser<true> {
    HttpRequest* request;
    bool is_old;

    // Clang reads default member initializers too late for std::optional.
    Events() : request(nullptr), is_old(false) {}  // NOLINT(modernize-use-default-member-init)

    void on_request_impl(http::verb, string_view method, string_view target, int version,
                         error_code&) override {
      is_old = version < 11;
      request->method_ = request->keep(view(method));
      std::string_view all = without_authority(view(target));
      auto mark = std::min(all.find('?'), all.size());
      request->path_ = request->keep(mark == 0 ? "/" : all.substr(0, mark));
      request->query_ = request->keep(all.substr(std::min(mark + 1, all.size())));
    }
    void on_response_impl(int, string_view, int, error_code&) override {}
    void on_field_impl(http::field, string_view name, string_view value, error_code& error) override {
      if (request->fields_.size() == kMaxFields) error = http::error::header_limit;
      auto key = request->keep(view(name));
      request->fields_.emplace_back(key, request->keep(view(value)));
    }
    // Only recent versions of Beast declare this function, and earlier ones call on_field_impl() instead.
    void on_trailer_field_impl(http::field field, string_view name, string_view value, error_code& error) {
      on_field_impl(field, name, value, error);
    }
    void on_header_impl(error_code&) override {}
    void on_body_init_impl(const boost::optional<std::uint64_t>& length, error_code&) override {
      if (length) request->body_.reserve(std::min<std::size_t>(*length, kTrusted) + kHttpPadding);
    }
    std::size_t on_body_impl(string_view part, error_code&) override {
      request->body_.append(part.data(), part.size());
      return part.size();
    }
    void on_chunk_header_impl(std::uint64_t, string_view, error_code&) override {}
    std::size_t on_chunk_body_impl(std::uint64_t, string_view part, error_code& error) override {
      return on_body_impl(part, error);
    }
    void on_finish_impl(error_code&) override {}
  };
  std::optional<Events> events;
  bool was_asked = false;
};

HttpParser::HttpParser(HttpLimits limits) : limits_(limits), reading_(std::make_unique<Reading>()) {}
HttpParser::~HttpParser() = default;

void HttpParser::fail(int status, std::string why) {
  state_ = State::failed;
  status_ = status;
  why_ = std::move(why);
}

std::size_t HttpParser::feed(std::string_view bytes, HttpRequest& request) {
  if (state_ == State::idle) {
    // Empty lines between requests are ignored.
    std::size_t skipped = std::min(bytes.find_first_not_of("\r\n"), bytes.size());
    if (skipped == bytes.size()) return skipped;
    reading_->events.emplace();
    reading_->events->eager(true);
    reading_->events->header_limit(static_cast<std::uint32_t>(limits_.header));
    reading_->events->body_limit(limits_.body);
    reading_->was_asked = false;
    state_ = State::header;
    return skipped + feed(bytes.substr(skipped), request);
  }
  auto& events = *reading_->events;
  events.request = &request;
  error_code error;
  std::size_t used = events.put({bytes.data(), bytes.size()}, error);
  if (error == http::error::need_more) error = {};
  if (error == http::error::header_limit || error == http::error::buffer_overflow) {
    fail(431, "the header is longer than " + std::to_string(limits_.header) + " bytes, or has more than " +
                  std::to_string(kMaxFields) + " fields");
  } else if (error == http::error::body_limit) {
    fail(413, "the body is longer than " + std::to_string(limits_.body) + " bytes");
  } else if (error) {
    fail(error == http::error::bad_version ? 505 : 400,
         fmt::format("invalid HTTP request: {}", error.message()));
  } else if (events.is_done()) {
    state_ = State::complete;
    unpack(request);
  } else if (events.is_header_done()) {
    state_ = State::body;
  }
  return used;
}

void HttpParser::unpack(HttpRequest& request) {
  std::string_view encoding = request.header("content-encoding");
  if (!encoding.empty() && encoding != "identity") {
    auto plain = decompress(request.body(), encoding, limits_.body);
    if (!plain) {
      bool is_large = plain.error().kind == ErrorKind::resource_exhausted;
      bool is_unknown = plain.error().kind == ErrorKind::not_found;
      return fail(is_large ? 413 : is_unknown ? 415 : 400, plain.error().message);
    }
    request.body() = std::move(*plain);
  }
  request.body().reserve(request.body().size() + kHttpPadding);
}

void HttpParser::next(HttpRequest& request) {
  request.clear();
  state_ = State::idle;
}

bool HttpParser::is_old() const { return reading_->events && reading_->events->is_old; }

HttpEnd HttpParser::end() const {
  if (state_ == State::failed || !reading_->events->keep_alive()) return HttpEnd::closes;
  return is_old() ? HttpEnd::stays_as_asked : HttpEnd::stays;
}

bool HttpParser::expects_continue() {
  if (state_ != State::body || reading_->was_asked) return false;
  reading_->was_asked = true;
  return equals_ignoring_case(reading_->events->request->header("expect"), "100-continue");
}

}  // namespace troupe
