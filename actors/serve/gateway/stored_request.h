// An exchange that owns its request, so the request stays valid after a client has been answered.
//
// Owner and thread: as in gateway/exchange.h.
#pragma once

#include <algorithm>

#include "actors/serve/gateway/exchange.h"
#include "troupe/http.h"

namespace troupe::serve {

// It is a POST request with the identity, the content type and the trace of another exchange.
class StoredRequest : public Exchange {
 public:
  StoredRequest(const Exchange& origin, std::string_view path, std::string body)
      : path_(path), body_(std::move(body)), id_(origin.id()), api_key_(origin.api_key()) {
    body_.reserve(body_.size() + kHttpPadding);
    for (const char* name : {"content-type", "traceparent"}) headers_.emplace_back(name, origin.header(name));
  }

  std::string_view method() const override { return "POST"; }
  std::string_view path() const override { return path_; }
  std::string_view header(std::string_view name) const override {
    auto found = std::ranges::find(headers_, name, &Header::first);
    return found == headers_.end() ? std::string_view() : found->second;
  }
  const std::string& body() const override { return body_; }
  std::string_view id() const override { return id_; }
  std::string_view api_key() const override { return api_key_; }

 private:
  using Header = std::pair<std::string_view, std::string>;

  std::string path_, body_, id_, api_key_;
  std::vector<Header> headers_;
};

}  // namespace troupe::serve
