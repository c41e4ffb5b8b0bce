#include "actors/serve/model/plain.h"

#include <fmt/core.h>

#include <stdexcept>

namespace troupe::serve {
namespace {

constexpr const char* kPlainName = ".plain";  // runner.py knows it too

template <class... Texts>
Values plain_values(Texts... texts) {
  Values out = {{kPlainName, {sizeof...(texts)}, {}, {}}};
  (out[0].texts.push_back(std::move(texts)), ...);
  return out;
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
  return plain_values(request.method, request.path, request.query, request.type, std::move(request.body));
}
Values to_values(Response response) {
  return plain_values(std::move(response.body), response.type, std::to_string(response.status));
}

Request to_request(Values values) {
  auto& texts = values.at(0).texts;
  return {texts.at(0), texts.at(1), texts.at(2), texts.at(3), std::move(texts.at(4))};
}

Response to_response(Values values) {
  auto& texts = values.at(0).texts;
  Response out{std::move(texts.at(0)), texts.at(1), std::atoi(texts.at(2).c_str())};
  if (out.status < 200 || out.status > 599)
    throw std::out_of_range(fmt::format("the response status must be from 200 to 599, got {}", texts[2]));
  if (out.type.find_first_of("\r\n") != std::string::npos)
    throw std::out_of_range("the response content type must not contain a line break");
  if (out.status == 204 || out.status == 304) out.body.clear();  // clients would take it for the next answer
  return out;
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
