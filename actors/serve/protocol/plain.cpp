#include "actors/serve/protocol/plain.h"

#include <fmt/core.h>

#include <algorithm>
#include <stdexcept>

#include "actors/serve/protocol/values.h"
#include "troupe/http.h"

namespace troupe::serve {
namespace {

Values plain_values(std::vector<std::string> texts, const Headers& headers) {
  for (const auto& [name, value] : headers) {
    texts.push_back(name);
    texts.push_back(value);
  }
  Values out(1);
  out[0] = {std::string(kPlainName), {std::ssize(texts)}, {}, std::move(texts)};
  return out;
}

Headers headers_from(const std::vector<std::string>& texts, std::size_t first) {
  Headers out;
  for (std::size_t i = first; i + 1 < texts.size(); i += 2) out.emplace_back(texts[i], texts[i + 1]);
  return out;
}

void check_response_header(const std::string& name, const std::string& value) {
  auto is_token = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view("!#$%&'*+-.^_`|~").find(c) != std::string_view::npos;
  };
  if (name.empty() || !std::ranges::all_of(name, is_token))
    throw std::out_of_range(fmt::format("\"{}\" is not a valid name for a response header", name));
  if (value.find_first_of("\r\n") != std::string::npos)
    throw std::out_of_range(fmt::format("the response header {} must not contain a line break", name));
  for (const char* reserved : {"Content-Length", "Transfer-Encoding", "Connection"})
    if (equals_ignoring_case(name, reserved))
      throw std::out_of_range(fmt::format("the response header {} is set by the gateway", reserved));
}

class Handler final : public Model {
 public:
  explicit Handler(std::function<Response(const Request&)> handler) : handler_(std::move(handler)) {}
  const Signature& signature() const override { return none_; }
  Values predict(const Values& /*inputs*/) override {
    throw std::invalid_argument("this model does not accept tensors; send requests to /NAME");
  }
  Response handle(const Request& request) override { return handler_(request); }

 private:
  std::function<Response(const Request&)> handler_;
  Signature none_;
};

}  // namespace

bool is_plain(const Values& values) { return values.size() == 1 && values[0].name == kPlainName; }

Values to_values(Request request) {
  std::vector<std::string> texts = {request.method, request.path, request.query, request.type};
  texts.push_back(std::move(request.body));
  return plain_values(std::move(texts), request.headers);
}

Values to_values(Response response) {
  std::vector<std::string> texts = {"", response.type, std::to_string(response.status)};
  texts[0] = std::move(response.body);
  return plain_values(std::move(texts), response.headers);
}

Request to_request(Values values) {
  auto& texts = values.at(0).texts;
  return {texts.at(0), texts.at(1), texts.at(2), texts.at(3), std::move(texts.at(4)), headers_from(texts, 5)};
}

Response to_response(Values values) {
  auto& texts = values.at(0).texts;
  Response out{std::move(texts.at(0)), texts.at(1), std::atoi(texts.at(2).c_str())};
  for (auto& [name, value] : headers_from(texts, 3)) {
    check_response_header(name, value);
    if (equals_ignoring_case(name, "content-type"))
      out.type = value;
    else
      out.headers.emplace_back(name, value);
  }
  if (out.status < 200 || out.status > 599)
    throw std::out_of_range(fmt::format("the response status must be from 200 to 599, got {}", texts[2]));
  if (out.type.find_first_of("\r\n") != std::string::npos)
    throw std::out_of_range("the response content type must not contain a line break");
  if (out.status == 204 || out.status == 304) out.body.clear();  // It would corrupt the next response.
  return out;
}

std::string to_link_head(const Request& request) {
  std::string out = "http";
  auto add = [&](std::string_view field) { out.append(1, '\0').append(field); };
  std::string path;
  for (char c : request.path) path += c == '/' ? "/" : encode_url({&c, 1});
  for (std::string_view field :
       std::initializer_list<std::string_view>{request.method, path, request.query, ""})
    add(field);
  Headers headers = request.headers;
  if (!request.type.empty() && std::ranges::count(headers, "content-type", &Headers::value_type::first) == 0)
    headers.emplace_back("content-type", request.type);
  for (const auto& [name, value] : headers) {
    add(name);
    add(value);
  }
  return out;
}

Response from_link_head(std::string_view head, std::optional<std::uint64_t>& length) {
  Values values(1);
  std::vector<std::string>& texts = values[0].texts;
  for (std::size_t end = 0; end != head.npos; head.remove_prefix(std::min(end, head.size() - 1) + 1))
    texts.emplace_back(head.substr(0, end = head.find('\0')));
  if (!texts.at(2).empty()) length = std::stoull(texts[2]);
  texts[2] = std::exchange(texts[0], "");  // This is the order of to_values().
  return to_response(std::move(values));
}

Response Model::handle(const Request& /*request*/) {
  return {R"({"error":"this model has no plain HTTP handler; use the routes under /v2/models"})",
          "application/json", 404};
}

int run_handler(std::function<Response(const Request&)> handler, int argc, char** argv) {
  Handler model(std::move(handler));
  return run_model(model, argc, argv);
}

}  // namespace troupe::serve
